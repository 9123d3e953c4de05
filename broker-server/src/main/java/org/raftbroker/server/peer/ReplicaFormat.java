package org.raftbroker.server.peer;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.peer.ArchiveResult;
import org.raftbroker.proto.peer.BoundsResult;
import org.raftbroker.proto.peer.PeerLostHistory;
import org.raftbroker.proto.peer.PeerRefusal;
import org.raftbroker.proto.peer.PeerSettings;
import org.raftbroker.proto.peer.PeerSubject;
import org.raftbroker.proto.peer.PeerTier;
import org.raftbroker.proto.peer.RaftStateResult;
import org.raftbroker.proto.peer.RangeResult;
import org.raftbroker.proto.peer.ReplicaResult;
import org.raftbroker.proto.peer.SubjectsResult;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.read.LostHistory;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.SubjectState;

/**
 * Encodes and decodes replica query responses sent between nodes. Messages are sent in their
 * storage format.
 */
final class ReplicaFormat {
  private ReplicaFormat() {}

  static ReplicaResult rejection(BrokerException rejection) {
    return ReplicaResult.newBuilder().setRefusal(rejection.toProto()).build();
  }

  /**
   * Decodes a peer's error. An unrecognized reason from a newer version is treated as a generic
   * call failure.
   */
  static RuntimeException rejection(PeerRefusal rejection) {
    for (Reason reason : Reason.values()) {
      if (reason.name().equals(rejection.getReason())) {
        return new BrokerException(reason, rejection.getText());
      }
    }
    return new PeerException(
        "a peer rejected the request: " + rejection.getReason() + " " + rejection.getText());
  }

  static ReplicaResult message(StoredMessage message) {
    return ReplicaResult.newBuilder().setMessage(frame(message)).build();
  }

  static ReplicaResult run(MessageRange run) {
    return ReplicaResult.newBuilder()
        .setRun(
            RangeResult.newBuilder()
                .addAllMessages(run.messages().stream().map(ReplicaFormat::frame).toList())
                .setCompleteTo(run.completeTo()))
        .build();
  }

  static MessageRange run(Subject subject, RangeResult run) {
    return new MessageRange(messages(subject, run.getMessagesList()), run.getCompleteTo());
  }

  /** Wraps the frame without a copy, because frames never change. */
  static ByteString frame(StoredMessage message) {
    return UnsafeByteOperations.unsafeWrap(message.frame());
  }

  static List<StoredMessage> messages(Subject subject, List<ByteString> frames) {
    return frames.stream().map(frame -> message(subject, frame)).toList();
  }

  /** Copies the frame, so that a message in memory does not keep the whole response alive. */
  static StoredMessage message(Subject subject, ByteString frame) {
    return StoredMessage.ofFrame(subject, frame.toByteArray());
  }

  static ReplicaResult bounds(SubjectBounds bounds) {
    return ReplicaResult.newBuilder()
        .setBounds(
            BoundsResult.newBuilder()
                .setFirstId(bounds.firstId())
                .setHead(bounds.head())
                .setLastMessageId(bounds.lastMessageId())
                .addAllLost(bounds.lost().stream().map(ReplicaFormat::lost).toList()))
        .build();
  }

  static SubjectBounds bounds(BoundsResult bounds) {
    return new SubjectBounds(
        bounds.getFirstId(),
        bounds.getHead(),
        bounds.getLastMessageId(),
        bounds.getLostList().stream().map(ReplicaFormat::lost).toList());
  }

  private static PeerLostHistory lost(LostHistory lost) {
    return PeerLostHistory.newBuilder()
        .setPointMillis(lost.pointMillis())
        .setUntilMillis(lost.untilMillis())
        .setFromId(lost.ids().fromId())
        .setToId(lost.ids().toId())
        .setReservedFromId(lost.reservedFromId())
        .build();
  }

  private static LostHistory lost(PeerLostHistory lost) {
    return new LostHistory(
        lost.getPointMillis(),
        lost.getUntilMillis(),
        new SubjectState.Gap(lost.getFromId(), lost.getToId()),
        lost.getReservedFromId());
  }

  static ReplicaResult subjects(List<KnownSubject> subjects) {
    SubjectsResult.Builder response = SubjectsResult.newBuilder();
    subjects.forEach(subject -> response.addSubjects(subject(subject)));
    return ReplicaResult.newBuilder().setSubjects(response).build();
  }

  static ReplicaResult known(@Nullable KnownSubject subject) {
    return subjects(subject == null ? List.of() : List.of(subject));
  }

  static List<KnownSubject> subjects(SubjectsResult response) {
    return response.getSubjectsList().stream().map(ReplicaFormat::subject).toList();
  }

  private static PeerSubject subject(KnownSubject described) {
    SubjectState state = described.state();
    PeerSubject.Builder proto = PeerSubject.newBuilder();
    SubjectState.Tier tier = state.tier();
    if (tier != null) {
      proto
          .getTierBuilder()
          .setEvictedId(tier.evictedId())
          .setRemovedId(tier.removedId())
          .setUncheckedFromId(tier.uncheckedFromId())
          .setUncheckedToId(tier.uncheckedToId())
          .setExpiresByMillis(tier.expiresByMillis())
          .setBacklogBytes(tier.backlogBytes());
    }
    return proto
        .setSubject(described.subject().name())
        .setNumber(state.number())
        .setCreatedAtMillis(state.createdAtMillis())
        .setHeadId(state.head().id())
        .setHeadMessageId(state.head().messageId())
        .setHeadChecksum(state.head().checksum())
        .setHeadReservedFrom(state.head().reservedFrom())
        .setHeadMillis(state.head().millis())
        .setArchivedChangedIndex(state.archived().changedIndex())
        .setStoredMessages(state.stored().messages())
        .setStoredBytes(state.stored().bytes())
        .setArchivedId(state.archived().id())
        .setArchivedMessages(state.archived().messages())
        .setArchivedBytes(state.archived().bytes())
        .setFirstId(state.kept().firstId())
        .setKeptMessages(state.kept().messages())
        .setRemovedId(state.kept().removedId())
        .setPublishedBytes(state.kept().publishedBytes())
        .setSettings(toProto(described.settings()))
        .build();
  }

  private static SubjectState.Tier tier(PeerTier proto) {
    return new SubjectState.Tier(
        proto.getEvictedId(),
        proto.getRemovedId(),
        proto.getUncheckedFromId(),
        proto.getUncheckedToId(),
        proto.getExpiresByMillis(),
        proto.getBacklogBytes(),
        SubjectState.Hold.NONE,
        SubjectState.Tier.UNTRACKED);
  }

  private static KnownSubject subject(PeerSubject proto) {
    return new KnownSubject(
        new Subject(proto.getSubject()),
        new SubjectState(
            proto.getNumber(),
            proto.getCreatedAtMillis(),
            new SubjectState.Head(
                proto.getHeadId(),
                proto.getHeadMessageId(),
                proto.getHeadChecksum(),
                proto.getHeadReservedFrom(),
                proto.getHeadMillis()),
            new SubjectState.Stored(proto.getStoredMessages(), proto.getStoredBytes()),
            new SubjectState.Archived(
                proto.getArchivedId(),
                proto.getArchivedMessages(),
                proto.getArchivedBytes(),
                proto.getArchivedChangedIndex()),
            new SubjectState.Kept(
                proto.getFirstId(),
                proto.getKeptMessages(),
                proto.getRemovedId(),
                proto.getPublishedBytes()),
            proto.hasTier() ? tier(proto.getTier()) : null),
        settings(proto.getSettings()));
  }

  static ReplicaResult settings(SubjectSettings settings) {
    return ReplicaResult.newBuilder().setSettings(toProto(settings)).build();
  }

  private static PeerSettings toProto(SubjectSettings settings) {
    return PeerSettings.newBuilder()
        .setDefaultExpirationSeconds(settings.defaultExpirationSeconds())
        .setMaxBodyBytes(settings.maxBodyBytes())
        .setMaxMessages(settings.maxMessages())
        .setMaxAgeSeconds(settings.maxAgeSeconds())
        .setMaxBytes(settings.maxBytes())
        .build();
  }

  static SubjectSettings settings(PeerSettings proto) {
    return new SubjectSettings(
        proto.getDefaultExpirationSeconds(),
        proto.getMaxBodyBytes(),
        proto.getMaxMessages(),
        proto.getMaxAgeSeconds(),
        proto.getMaxBytes());
  }

  static ReplicaResult archive(ArchiveState state) {
    return ReplicaResult.newBuilder()
        .setArchive(
            ArchiveResult.newBuilder()
                .setOpen(state.open())
                .setArchivedIndex(state.archivedIndex())
                .setBacklogMessages(state.backlogMessages())
                .setBacklogIds(state.backlogIds())
                .setBacklogBytes(state.backlogBytes()))
        .build();
  }

  /** Decodes the archive state. The incarnation is omitted, because readers do not need it. */
  static ArchiveState archive(ArchiveResult proto) {
    return new ArchiveState(
        Incarnation.NONE,
        proto.getOpen(),
        proto.getArchivedIndex(),
        proto.getBacklogMessages(),
        proto.getBacklogIds(),
        proto.getBacklogBytes(),
        false);
  }

  static ReplicaResult raftState(RaftState raftState) {
    return ReplicaResult.newBuilder()
        .setRaftState(
            RaftStateResult.newBuilder()
                .setTerm(raftState.term())
                .setLeads(raftState.leads())
                .setCommittedIndex(raftState.committedIndex())
                .addAllVoters(raftState.voters())
                .addAllFormerVoters(raftState.formerVoters()))
        .build();
  }

  static RaftState raftState(RaftStateResult proto) {
    return new RaftState(
        proto.getTerm(),
        proto.getLeads(),
        proto.getCommittedIndex(),
        Set.copyOf(proto.getVotersList()),
        Set.copyOf(proto.getFormerVotersList()));
  }
}

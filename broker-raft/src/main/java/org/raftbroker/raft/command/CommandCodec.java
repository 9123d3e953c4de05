package org.raftbroker.raft.command;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogAdoptSubjects;
import org.raftbroker.proto.log.LogAdoptedSubject;
import org.raftbroker.proto.log.LogAppendBatch;
import org.raftbroker.proto.log.LogEntry;
import org.raftbroker.proto.log.LogIdRange;
import org.raftbroker.proto.log.LogMessage;
import org.raftbroker.proto.log.LogOutcome;
import org.raftbroker.proto.log.LogOutcomes;
import org.raftbroker.proto.log.LogPublisher;
import org.raftbroker.proto.log.LogReplaceGroup;
import org.raftbroker.proto.log.LogSettings;
import org.raftbroker.proto.log.LogStep;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.proto.log.LogSubmissions;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ClusterCommand;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.LeaderCommand;
import org.raftbroker.raft.command.Command.ProtoCommand;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Command.SubjectCommand;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Outcome;

/**
 * Encodes and decodes the log entries defined in {@code log.proto}. Rejects fields and commands
 * that a newer version wrote, and never skips them: a replica that skips a command diverges from
 * the others.
 */
public final class CommandCodec {
  private CommandCodec() {}

  /**
   * Encodes a log entry. The term and index are omitted, because the Raft log stores them
   * separately.
   */
  public static byte[] encodeEntry(long leaderTimeMillis, List<Submission> submissions) {
    return toProto(leaderTimeMillis, submissions).toByteArray();
  }

  /** Like {@link #encodeEntry}, but does not copy the bodies yet. */
  public static LogEntry toProto(long leaderTimeMillis, List<Submission> submissions) {
    LogEntry.Builder entry = LogEntry.newBuilder().setLeaderTimeMillis(leaderTimeMillis);
    submissions.forEach(submission -> entry.addSubmissions(toProto(submission)));
    return entry.build();
  }

  /**
   * Decodes a log entry. Bodies may share memory with {@code bytes}, which must not change from now
   * on.
   *
   * @throws IllegalStateException if the bytes are not an entry, or a newer version wrote them
   */
  public static Entry decodeEntry(long term, long logIndex, ByteBuffer bytes) {
    try {
      LogEntry entry = known(parse(bytes));
      return new Entry(
          term, logIndex, entry.getLeaderTimeMillis(), fromProto(entry.getSubmissionsList()));
    } catch (IOException | RuntimeException e) {
      throw new IllegalStateException(
          "log entry " + logIndex + " cannot be decoded: " + e.getMessage(), e);
    }
  }

  /** Returns the leader timestamp of an encoded entry, even if a newer version wrote it. */
  public static long leaderTimeMillis(ByteBuffer bytes) throws IOException {
    return parse(bytes).getLeaderTimeMillis();
  }

  private static LogEntry parse(ByteBuffer bytes) throws IOException {
    // Wrap the buffer in an immutable ByteString, because only then does the input stream avoid
    // copying.
    CodedInputStream in = UnsafeByteOperations.unsafeWrap(bytes).newCodedInput();
    in.enableAliasing(true);
    return LogEntry.parseFrom(in);
  }

  public static LogSubmissions toProto(List<Submission> submissions) {
    LogSubmissions.Builder proto = LogSubmissions.newBuilder();
    submissions.forEach(submission -> proto.addSubmissions(toProto(submission)));
    return proto.build();
  }

  /** Decodes submissions; throws if a newer version wrote them. */
  public static List<Submission> fromProto(List<LogSubmission> submissions) {
    List<Submission> all = new ArrayList<>(submissions.size());
    Map<String, Subject> subjects = new HashMap<>();
    for (LogSubmission submission : submissions) {
      Command command = command(known(submission), subjects);
      all.add(new Submission(submission.getOrigin(), submission.getSequence(), command));
    }
    return all;
  }

  public static LogOutcomes outcomesToProto(List<Outcome> outcomes) {
    return LogOutcomes.newBuilder()
        .addAllOutcomes(outcomes.stream().map(CommandCodec::toProto).toList())
        .build();
  }

  public static List<Outcome> outcomesFromProto(LogOutcomes outcomes) {
    return outcomes.getOutcomesList().stream().map(CommandCodec::outcome).toList();
  }

  private static LogSubmission toProto(Submission submission) {
    LogSubmission.Builder proto =
        LogSubmission.newBuilder()
            .setOrigin(submission.origin())
            .setSequence(submission.sequence());
    switch (submission.command()) {
      case AppendBatch batch -> addMessages(batch, proto.getAppendBatchBuilder());
      case CommandBatch batch ->
          proto.setCommandBatch(
              toProto(
                  batch.commands().stream()
                      .map(one -> new Submission(Submission.NO_ORIGIN, 0, one))
                      .toList()));
      case SplitShard split ->
          proto
              .getSplitShardBuilder()
              .setShard(split.range().number())
              .setModulus(split.range().modulus())
              .putAllVoters(new TreeMap<>(split.voters()));
      case ReplaceGroup replace -> proto.setReplaceGroup(toProto(replace));
      case AdvanceGroup advance ->
          proto
              .getAdvanceGroupBuilder()
              .setName(advance.name())
              .setEpoch(advance.epoch())
              .addAllSteps(advance.steps().stream().map(CommandCodec::toProto).toList());
      case ProtoCommand other -> proto.mergeFrom(other.proto());
    }
    return proto.build();
  }

  /**
   * @param subjects the subjects decoded from this entry so far, so that messages can share
   *     instances
   */
  private static Command command(LogSubmission proto, Map<String, Subject> subjects) {
    return switch (proto.getCommandCase()) {
      case APPEND_BATCH -> appendBatch(known(proto.getAppendBatch()), subjects);
      case COMMAND_BATCH -> commandBatch(known(proto.getCommandBatch()), subjects);
      case SPLIT_SHARD -> {
        var split = known(proto.getSplitShard());
        yield new SplitShard(
            new HashRange(split.getShard(), split.getModulus()), split.getVotersMap());
      }
      case REPLACE_GROUP -> replaceGroup(proto.getReplaceGroup());
      case ADVANCE_GROUP -> {
        var advance = known(proto.getAdvanceGroup());
        yield new AdvanceGroup(
            advance.getName(),
            advance.getEpoch(),
            advance.getStepsList().stream().map(step -> step(known(step), subjects)).toList());
      }
      case RESERVE_IDS -> {
        var reserve = known(proto.getReserveIds());
        yield Command.reserveIds(subject(reserve.getSubject(), subjects), reserve.getCount());
      }
      case CREATE_SUBJECT -> subjectCommand(proto.getCreateSubject().getSubject(), proto);
      case UPDATE_SUBJECT -> subjectCommand(proto.getUpdateSubject().getSubject(), proto);
      case PURGE_SUBJECT -> subjectCommand(proto.getPurgeSubject().getSubject(), proto);
      case DELETE_SUBJECT -> subjectCommand(proto.getDeleteSubject().getSubject(), proto);
      case SKIP_LOST -> subjectCommand(proto.getSkipLost().getSubject(), proto);
      case REPLACE_CLUSTER_MAP -> new ClusterCommand(payload(proto));
      case REPLACE_RETENTION -> {
        var _ = Retention.of(proto.getReplaceRetention()); // rejects invalid policies
        yield new ClusterCommand(payload(proto));
      }
      case RAISE_LEVEL -> {
        int level = proto.getRaiseLevel().getLevel();
        if (level > FeatureLevel.supported()) {
          throw new IllegalStateException(FeatureLevel.tooHigh("the log", level));
        }
        yield new ClusterCommand(payload(proto));
      }
      case PRUNE_SUBJECTS,
          REGISTER_WORKER,
          APPLY_RETENTION,
          EXPIRE,
          SKIP_IDS,
          ADOPT_SUBJECTS,
          OPEN_ARCHIVE,
          MARK_REMOVED,
          MARK_ARCHIVED,
          EVICT ->
          new LeaderCommand(payload(proto));
      case COMMAND_NOT_SET -> throw ofNewerVersion();
    };
  }

  private static SubjectCommand subjectCommand(String name, LogSubmission proto) {
    return new SubjectCommand(Subject.accepted(name), payload(proto));
  }

  private static LogSubmission payload(LogSubmission proto) {
    requireKnown(proto);
    return proto.toBuilder().clearOrigin().clearSequence().build();
  }

  /** Rejects unknown fields at any depth. Publishes and steps use the cheaper {@link #known}. */
  private static void requireKnown(Object value) {
    if (value instanceof Message message) {
      known(message).getAllFields().values().forEach(CommandCodec::requireKnown);
    } else if (value instanceof List<?> repeated) {
      repeated.forEach(CommandCodec::requireKnown);
    }
  }

  public static LogReplaceGroup toProto(ReplaceGroup replace) {
    var proto =
        LogReplaceGroup.newBuilder()
            .setName(replace.name())
            .setBasedOnRevision(replace.basedOnRevision());
    ifGiven(replace.group(), group -> proto.setGroup(group.toProto()));
    return proto.build();
  }

  /** Decodes the command; throws if a newer version wrote it. */
  public static ReplaceGroup replaceGroup(LogReplaceGroup proto) {
    requireKnown(proto);
    return new ReplaceGroup(
        proto.getName(),
        proto.getBasedOnRevision(),
        proto.hasGroup() ? Group.of(proto.getGroup()) : null);
  }

  public static LogStep toProto(Step step) {
    var proto =
        LogStep.newBuilder()
            .setKind(LogStep.Kind.valueOf(step.kind().name()))
            .setSubject(step.subject().name())
            .setId(step.id())
            .setAttempt(step.attempt())
            .setToId(step.toId())
            .setDueMillis(step.dueMillis())
            .setResentBytes(step.resentBytes())
            .setToken(step.token())
            .setReason(step.reason());
    ifGiven(step.deadLetter(), proto::setDeadLetter);
    return proto.build();
  }

  /** Decodes a step; throws if a newer version wrote it. */
  public static Step step(LogStep proto) {
    return step(known(proto), new HashMap<>());
  }

  private static Step step(LogStep proto, Map<String, Subject> subjects) {
    if (proto.getKind() == LogStep.Kind.UNRECOGNIZED) {
      throw ofNewerVersion();
    }
    return new Step(
        Step.Kind.valueOf(proto.getKind().name()),
        subject(proto.getSubject(), subjects),
        proto.getId(),
        proto.getAttempt(),
        proto.getToId(),
        proto.getDueMillis(),
        proto.getResentBytes(),
        proto.getToken(),
        proto.getReason(),
        proto.hasDeadLetter() ? known(proto.getDeadLetter()) : null);
  }

  private static CommandBatch commandBatch(LogSubmissions proto, Map<String, Subject> subjects) {
    List<SingleCommand> commands = new ArrayList<>();
    for (LogSubmission one : proto.getSubmissionsList()) {
      if (!(command(known(one), subjects) instanceof SingleCommand single)) {
        throw ofNewerVersion();
      }
      commands.add(single);
    }
    return new CommandBatch(commands);
  }

  private static AppendBatch appendBatch(LogAppendBatch proto, Map<String, Subject> subjects) {
    List<NewMessage> messages = new ArrayList<>(proto.getMessagesCount());
    Publisher publisher = Publisher.NONE;
    for (LogMessage message : proto.getMessagesList()) {
      if (message.hasPublisher()) {
        LogPublisher next = known(message.getPublisher());
        publisher = new Publisher(next.getId(), next.getEpoch(), next.getWindowSeconds());
      }
      messages.add(message(known(message), publisher, subjects));
    }
    return new AppendBatch(messages);
  }

  static LogAdoptSubjects toProto(Incarnation incarnation, List<AdoptedSubject> subjects) {
    LogAdoptSubjects.Builder proto =
        LogAdoptSubjects.newBuilder()
            .setIncarnation(incarnation.number())
            .setLogId(incarnation.logId());
    for (AdoptedSubject adopted : subjects) {
      ArchivedSubject known = adopted.known();
      LogAdoptedSubject.Builder subject =
          LogAdoptedSubject.newBuilder()
              .setSubject(known.subject().name())
              .setLastId(known.lastId())
              .setArchivedId(known.archivedId())
              .setArchivedMessageId(known.archivedMessageId())
              .setArchivedChecksum(known.archivedChecksum())
              .setMessages(known.messages())
              .setBytes(known.bytes())
              .setFirstId(known.firstId())
              .setCreatedAtMillis(known.createdAtMillis())
              .setSettings(known.settings().toProto())
              .setContinued(adopted.continued());
      for (ReservedRange run : adopted.reserved()) {
        subject.addReserved(LogIdRange.newBuilder().setFromId(run.fromId()).setToId(run.toId()));
      }
      proto.addSubjects(subject);
    }
    return proto.build();
  }

  public static AdoptedSubject adoptedSubject(LogAdoptedSubject subject) {
    Subject name = Subject.accepted(subject.getSubject());
    return new AdoptedSubject(
        new ArchivedSubject(
            name,
            subject.getLastId(),
            subject.getArchivedId(),
            subject.getArchivedMessageId(),
            subject.getArchivedChecksum(),
            subject.getMessages(),
            subject.getBytes(),
            subject.getFirstId(),
            subject.getCreatedAtMillis(),
            settings(subject.getSettings()).appliedTo(SubjectSettings.DEFAULT)),
        subject.getReservedList().stream()
            .map(run -> new ReservedRange(name, run.getFromId(), run.getToId()))
            .toList(),
        subject.getContinued());
  }

  static LogSettings toProto(SettingsChange change) {
    LogSettings.Builder proto = LogSettings.newBuilder();
    ifGiven(change.defaultExpirationSeconds(), proto::setDefaultExpirationSeconds);
    ifGiven(change.maxBodyBytes(), proto::setMaxBodyBytes);
    ifGiven(change.maxMessages(), proto::setMaxMessages);
    ifGiven(change.maxAgeSeconds(), proto::setMaxAgeSeconds);
    ifGiven(change.maxBytes(), proto::setMaxBytes);
    return proto.build();
  }

  private static <T> void ifGiven(@Nullable T value, Consumer<T> then) {
    if (value != null) {
      then.accept(value);
    }
  }

  public static SettingsChange settings(LogSettings proto) {
    return new SettingsChange(
        proto.hasDefaultExpirationSeconds() ? proto.getDefaultExpirationSeconds() : null,
        proto.hasMaxBodyBytes() ? proto.getMaxBodyBytes() : null,
        proto.hasMaxMessages() ? proto.getMaxMessages() : null,
        proto.hasMaxAgeSeconds() ? proto.getMaxAgeSeconds() : null,
        proto.hasMaxBytes() ? proto.getMaxBytes() : null);
  }

  private static Subject subject(String name, Map<String, Subject> subjects) {
    return subjects.computeIfAbsent(name, Subject::accepted);
  }

  /**
   * Checks that a protobuf message has no unknown fields, and returns the message. Throws
   * otherwise.
   */
  private static <T extends Message> T known(T proto) {
    if (!proto.getUnknownFields().isEmpty()) {
      throw ofNewerVersion();
    }
    return proto;
  }

  private static IllegalStateException ofNewerVersion() {
    return new IllegalStateException(
        "it was written by a newer version of RaftBroker; upgrade this node to read it");
  }

  /** Names a publisher only where it changes, because most messages arrive in long runs. */
  private static void addMessages(AppendBatch batch, LogAppendBatch.Builder proto) {
    Publisher previous = Publisher.NONE;
    for (NewMessage message : batch.messages()) {
      LogMessage.Builder next = toProto(message);
      if (!message.publisher().equals(previous)) {
        previous = message.publisher();
        next.setPublisher(
            LogPublisher.newBuilder()
                .setId(previous.id())
                .setEpoch(previous.epoch())
                .setWindowSeconds(previous.windowSeconds()));
      }
      proto.addMessages(next);
    }
  }

  private static LogMessage.Builder toProto(NewMessage message) {
    LogMessage.Builder proto =
        LogMessage.newBuilder()
            .setSubject(message.subject().name())
            .setBody(message.body())
            .setExpirationSeconds(message.expirationSeconds())
            .setDeliverAfterMillis(message.deliverAfterMillis());
    if (message.expectedLastId() != NewMessage.ANY_HEAD) {
      proto.setExpectedLastId(message.expectedLastId());
    }
    if (!message.headers().isEmpty()) {
      proto.putAllHeaders(message.headers());
    }
    Idempotency idempotency = message.idempotency();
    if (idempotency != null) {
      proto
          .setIdempotencyKey(idempotency.key())
          .setIdempotencySeconds(idempotency.windowSeconds())
          .setExpectedLastKey(idempotency.expectedLastKey());
      ifGiven(idempotency.expectedLastHash(), proto::setExpectedLastHash);
    }
    for (NewMessage next : message.rest()) {
      proto.addRestBuilder().setBody(next.body()).putAllHeaders(next.headers());
    }
    return proto;
  }

  private static NewMessage message(
      LogMessage proto, Publisher publisher, Map<String, Subject> subjects) {
    String key = proto.getIdempotencyKey();
    NewMessage first =
        new NewMessage(
            subject(proto.getSubject(), subjects),
            proto.getBody(),
            proto.getExpirationSeconds(),
            proto.getHeadersCount() == 0 ? Map.of() : proto.getHeadersMap(),
            key.isEmpty()
                ? null
                : new Idempotency(
                    key,
                    proto.getIdempotencySeconds(),
                    proto.getExpectedLastKey(),
                    proto.hasExpectedLastHash() ? proto.getExpectedLastHash() : null),
            proto.hasExpectedLastId() ? proto.getExpectedLastId() : NewMessage.ANY_HEAD,
            proto.getDeliverAfterMillis(),
            List.of(),
            publisher);
    return proto.getRestCount() == 0
        ? first
        : first.followedBy(
            proto.getRestList().stream()
                .map(next -> new Content(known(next).getBody(), next.getHeadersMap()))
                .toList());
  }

  private static LogOutcome toProto(Outcome outcome) {
    LogOutcome.Builder proto = LogOutcome.newBuilder();
    if (!outcome.isApplied()) {
      boolean isMoved = outcome.equals(Outcome.MOVED);
      return proto.setKind(isMoved ? LogOutcome.Kind.MOVED : LogOutcome.Kind.OUT_OF_ORDER).build();
    }
    long previous = 0;
    for (int i = 0; i < outcome.size(); i++) {
      proto.addIdDeltas(outcome.id(i) - previous);
      previous = outcome.id(i);
    }
    return proto.addAllKeyReused(outcome.keyReused()).build();
  }

  private static Outcome outcome(LogOutcome proto) {
    return switch (known(proto).getKind()) {
      case APPLIED -> applied(proto);
      case OUT_OF_ORDER -> Outcome.OUT_OF_ORDER;
      case MOVED -> Outcome.MOVED;
      case UNRECOGNIZED -> throw ofNewerVersion();
    };
  }

  private static Outcome applied(LogOutcome proto) {
    long[] ids = new long[proto.getIdDeltasCount()];
    long previous = 0;
    for (int i = 0; i < ids.length; i++) {
      previous += proto.getIdDeltas(i);
      ids[i] = previous;
    }
    return new Outcome(
        ids, proto.getKeyReusedList().stream().mapToInt(Integer::intValue).toArray());
  }
}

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
import org.raftbroker.message.NewMessage.Idempotency;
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
import org.raftbroker.proto.log.LogPruneSubjects;
import org.raftbroker.proto.log.LogReplaceGroup;
import org.raftbroker.proto.log.LogSettings;
import org.raftbroker.proto.log.LogSkipIds;
import org.raftbroker.proto.log.LogStep;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.proto.log.LogSubmissions;
import org.raftbroker.raft.command.Command.AdoptSubjects;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ApplyRetention;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.CreateSubject;
import org.raftbroker.raft.command.Command.DeleteSubject;
import org.raftbroker.raft.command.Command.Evict;
import org.raftbroker.raft.command.Command.Expire;
import org.raftbroker.raft.command.Command.MarkArchived;
import org.raftbroker.raft.command.Command.MarkRemoved;
import org.raftbroker.raft.command.Command.OpenArchive;
import org.raftbroker.raft.command.Command.PruneSubjects;
import org.raftbroker.raft.command.Command.PurgeSubject;
import org.raftbroker.raft.command.Command.RaiseLevel;
import org.raftbroker.raft.command.Command.RegisterWorker;
import org.raftbroker.raft.command.Command.ReplaceClusterMap;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Command.ReplaceRetention;
import org.raftbroker.raft.command.Command.ReserveIds;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Command.SkipIds;
import org.raftbroker.raft.command.Command.SkipLost;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Command.UpdateSubject;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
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
    return LogEntry.newBuilder()
        .setLeaderTimeMillis(leaderTimeMillis)
        .addAllSubmissions(submissions.stream().map(CommandCodec::toProto).toList())
        .build()
        .toByteArray();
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
    return LogSubmissions.newBuilder()
        .addAllSubmissions(submissions.stream().map(CommandCodec::toProto).toList())
        .build();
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
    Command command = submission.command();
    if (command instanceof AppendBatch batch) {
      proto
          .getAppendBatchBuilder()
          .addAllMessages(batch.messages().stream().map(CommandCodec::toProto).toList());
    } else if (command instanceof CommandBatch batch) {
      proto.setCommandBatch(
          toProto(
              batch.commands().stream()
                  .map(one -> new Submission(Submission.NO_ORIGIN, 0, one))
                  .toList()));
    } else if (command instanceof ReserveIds reserve) {
      proto.getReserveIdsBuilder().setSubject(reserve.subject().name()).setCount(reserve.count());
    } else if (command instanceof Expire expire) {
      proto.getExpireBuilder().setMaxRows(expire.maxRows());
    } else if (command instanceof SkipIds) {
      proto.setSkipIds(LogSkipIds.getDefaultInstance());
    } else if (command instanceof SplitShard split) {
      proto
          .getSplitShardBuilder()
          .setShard(split.range().number())
          .setModulus(split.range().modulus())
          .putAllVoters(new TreeMap<>(split.voters()));
    } else if (command instanceof PruneSubjects) {
      proto.setPruneSubjects(LogPruneSubjects.getDefaultInstance());
    } else if (command instanceof AdoptSubjects adopt) {
      proto.setAdoptSubjects(toProto(adopt));
    } else if (command instanceof OpenArchive open) {
      proto.getOpenArchiveBuilder().setIncarnation(open.incarnation());
    } else if (command instanceof CreateSubject create) {
      proto
          .getCreateSubjectBuilder()
          .setSubject(create.subject().name())
          .setSettings(toProto(create.settings()));
    } else if (command instanceof UpdateSubject update) {
      proto
          .getUpdateSubjectBuilder()
          .setSubject(update.subject().name())
          .setSettings(toProto(update.settings()));
    } else if (command instanceof PurgeSubject purge) {
      proto.getPurgeSubjectBuilder().setSubject(purge.subject().name()).setUpToId(purge.upToId());
    } else if (command instanceof DeleteSubject delete) {
      proto.getDeleteSubjectBuilder().setSubject(delete.subject().name());
    } else if (command instanceof MarkRemoved mark) {
      proto.getMarkRemovedBuilder().setSubject(mark.subject().name()).setUpToId(mark.upToId());
    } else if (command instanceof Evict evict) {
      var builder =
          proto
              .getEvictBuilder()
              .setSubject(evict.subject().name())
              .setFromId(evict.fromId())
              .setToId(evict.toId());
      for (EvictedRange range : evict.ranges()) {
        builder
            .addRangesBuilder()
            .setFromId(range.fromId())
            .setToId(range.toId())
            .setExpiresFromMillis(range.expiresFromMillis())
            .setExpiresByMillis(range.expiresByMillis());
      }
    } else if (command instanceof SkipLost skip) {
      proto
          .getSkipLostBuilder()
          .setSubject(skip.subject().name())
          .setFromId(skip.fromId())
          .setToId(skip.toId());
    } else if (command instanceof MarkArchived mark) {
      proto.getMarkArchivedBuilder().setUpToIndex(mark.upToIndex());
    } else if (command instanceof ReplaceClusterMap replace) {
      proto
          .getReplaceClusterMapBuilder()
          .setBasedOnVersion(replace.basedOnVersion())
          .setMap(replace.map());
    } else if (command instanceof RaiseLevel raise) {
      proto.getRaiseLevelBuilder().setLevel(raise.level());
    } else if (command instanceof ReplaceGroup replace) {
      proto.setReplaceGroup(toProto(replace));
    } else if (command instanceof AdvanceGroup advance) {
      proto
          .getAdvanceGroupBuilder()
          .setName(advance.name())
          .setEpoch(advance.epoch())
          .addAllSteps(advance.steps().stream().map(CommandCodec::toProto).toList());
    } else if (command instanceof RegisterWorker register) {
      proto
          .getRegisterWorkerBuilder()
          .setName(register.name())
          .setEpoch(register.epoch())
          .setSession(register.session())
          .setGeneration(register.generation());
    } else if (command instanceof ReplaceRetention replace) {
      proto
          .getReplaceRetentionBuilder()
          .setPaused(replace.isPaused())
          .setVersion(replace.version())
          .addAllPolicies(replace.policies().stream().map(RetentionPolicy::toProto).toList());
    } else if (command instanceof ApplyRetention apply) {
      proto
          .getApplyRetentionBuilder()
          .addAllTenantPrefixes(apply.tenantPrefixes())
          .addAllSubjects(apply.subjects().stream().map(Subject::name).toList());
    } else {
      throw new IllegalStateException("cannot encode command type " + command.getClass().getName());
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
      case RESERVE_IDS -> {
        var reserve = known(proto.getReserveIds());
        yield new ReserveIds(subject(reserve.getSubject(), subjects), reserve.getCount());
      }
      case EXPIRE -> new Expire(known(proto.getExpire()).getMaxRows());
      case SKIP_IDS -> {
        var unused = known(proto.getSkipIds());
        yield new SkipIds();
      }
      case SPLIT_SHARD -> {
        var split = known(proto.getSplitShard());
        yield new SplitShard(
            new HashRange(split.getShard(), split.getModulus()), split.getVotersMap());
      }
      case PRUNE_SUBJECTS -> {
        var unused = known(proto.getPruneSubjects());
        yield new PruneSubjects();
      }
      case ADOPT_SUBJECTS -> adoptSubjects(known(proto.getAdoptSubjects()), subjects);
      case OPEN_ARCHIVE -> new OpenArchive(known(proto.getOpenArchive()).getIncarnation());
      case MARK_ARCHIVED -> new MarkArchived(known(proto.getMarkArchived()).getUpToIndex());
      case CREATE_SUBJECT -> {
        var create = known(proto.getCreateSubject());
        yield new CreateSubject(
            subject(create.getSubject(), subjects), settings(known(create.getSettings())));
      }
      case UPDATE_SUBJECT -> {
        var update = known(proto.getUpdateSubject());
        yield new UpdateSubject(
            subject(update.getSubject(), subjects), settings(known(update.getSettings())));
      }
      case PURGE_SUBJECT -> {
        var purge = known(proto.getPurgeSubject());
        yield new PurgeSubject(subject(purge.getSubject(), subjects), purge.getUpToId());
      }
      case DELETE_SUBJECT ->
          new DeleteSubject(subject(known(proto.getDeleteSubject()).getSubject(), subjects));
      case EVICT -> {
        var evict = known(proto.getEvict());
        yield new Evict(
            subject(evict.getSubject(), subjects),
            evict.getFromId(),
            evict.getToId(),
            evict.getRangesList().stream()
                .map(CommandCodec::known)
                .map(
                    range ->
                        new EvictedRange(
                            range.getFromId(),
                            range.getToId(),
                            range.getExpiresFromMillis(),
                            range.getExpiresByMillis(),
                            false))
                .toList());
      }
      case SKIP_LOST -> {
        var skip = known(proto.getSkipLost());
        yield new SkipLost(subject(skip.getSubject(), subjects), skip.getFromId(), skip.getToId());
      }
      case MARK_REMOVED -> {
        var mark = known(proto.getMarkRemoved());
        yield new MarkRemoved(subject(mark.getSubject(), subjects), mark.getUpToId());
      }
      case REPLACE_CLUSTER_MAP -> {
        var replace = known(proto.getReplaceClusterMap());
        yield new ReplaceClusterMap(replace.getBasedOnVersion(), replace.getMap());
      }
      case RAISE_LEVEL -> raiseLevel(known(proto.getRaiseLevel()).getLevel());
      case REPLACE_GROUP -> replaceGroup(proto.getReplaceGroup());
      case ADVANCE_GROUP -> {
        var advance = known(proto.getAdvanceGroup());
        yield new AdvanceGroup(
            advance.getName(),
            advance.getEpoch(),
            advance.getStepsList().stream().map(step -> step(known(step), subjects)).toList());
      }
      case REGISTER_WORKER -> {
        var register = known(proto.getRegisterWorker());
        yield new RegisterWorker(
            register.getName(),
            register.getEpoch(),
            register.getSession(),
            register.getGeneration());
      }
      case REPLACE_RETENTION -> {
        var replace = known(proto.getReplaceRetention());
        replace.getPoliciesList().forEach(policy -> known(known(policy).getLimits()));
        yield new ReplaceRetention(
            replace.getVersion(), Retention.of(replace).policies(), replace.getPaused());
      }
      case APPLY_RETENTION ->
          new ApplyRetention(
              known(proto.getApplyRetention()).getSubjectsList().stream()
                  .map(name -> subject(name, subjects))
                  .toList(),
              proto.getApplyRetention().getTenantPrefixesList());
      case COMMAND_NOT_SET -> throw ofNewerVersion();
    };
  }

  private static RaiseLevel raiseLevel(int level) {
    if (level > FeatureLevel.supported()) {
      throw new IllegalStateException(FeatureLevel.tooHigh("the log", level));
    }
    return new RaiseLevel(level);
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
    known(known(known(proto).getGroup()).getSettings());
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
    for (LogMessage message : proto.getMessagesList()) {
      messages.add(message(known(message), subjects));
    }
    return new AppendBatch(messages);
  }

  private static LogAdoptSubjects toProto(AdoptSubjects adopt) {
    LogAdoptSubjects.Builder proto =
        LogAdoptSubjects.newBuilder()
            .setIncarnation(adopt.incarnation().number())
            .setLogId(adopt.incarnation().logId());
    for (AdoptedSubject adopted : adopt.subjects()) {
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
              .setSettings(toProto(known.settings()))
              .setContinued(adopted.continued());
      for (ReservedRange run : adopted.reserved()) {
        subject.addReserved(LogIdRange.newBuilder().setFromId(run.fromId()).setToId(run.toId()));
      }
      proto.addSubjects(subject);
    }
    return proto.build();
  }

  private static AdoptSubjects adoptSubjects(
      LogAdoptSubjects proto, Map<String, Subject> subjects) {
    List<AdoptedSubject> adopted = new ArrayList<>(proto.getSubjectsCount());
    for (LogAdoptedSubject encoded : proto.getSubjectsList()) {
      LogAdoptedSubject subject = known(encoded);
      Subject name = subject(subject.getSubject(), subjects);
      adopted.add(
          new AdoptedSubject(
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
                  settings(known(subject.getSettings())).appliedTo(SubjectSettings.DEFAULT)),
              subject.getReservedList().stream()
                  .map(run -> new ReservedRange(name, run.getFromId(), run.getToId()))
                  .toList(),
              subject.getContinued()));
    }
    return new AdoptSubjects(new Incarnation(proto.getIncarnation(), proto.getLogId()), adopted);
  }

  private static LogSettings toProto(SubjectSettings settings) {
    return LogSettings.newBuilder()
        .setDefaultExpirationSeconds(settings.defaultExpirationSeconds())
        .setMaxBodyBytes(settings.maxBodyBytes())
        .setMaxMessages(settings.maxMessages())
        .setMaxAgeSeconds(settings.maxAgeSeconds())
        .setMaxBytes(settings.maxBytes())
        .build();
  }

  private static LogSettings toProto(SettingsChange change) {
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

  private static SettingsChange settings(LogSettings proto) {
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

  private static LogMessage toProto(NewMessage message) {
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
      proto.setIdempotencyKey(idempotency.key()).setIdempotencySeconds(idempotency.windowSeconds());
    }
    return proto.build();
  }

  private static NewMessage message(LogMessage proto, Map<String, Subject> subjects) {
    String key = proto.getIdempotencyKey();
    return new NewMessage(
        subject(proto.getSubject(), subjects),
        proto.getBody(),
        proto.getExpirationSeconds(),
        proto.getHeadersCount() == 0 ? Map.of() : proto.getHeadersMap(),
        key.isEmpty() ? null : new Idempotency(key, proto.getIdempotencySeconds()),
        proto.hasExpectedLastId() ? proto.getExpectedLastId() : NewMessage.ANY_HEAD,
        proto.getDeliverAfterMillis());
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

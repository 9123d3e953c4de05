package org.raftbroker.raft.command;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogPruneSubjects;
import org.raftbroker.proto.log.LogSkipIds;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;

/** A change to one shard; every replica applies the commands of the Raft log in the same order. */
public sealed interface Command {
  /** Maximum encoded size of a submission, excluding its command payload. */
  int OVERHEAD_BYTES = 64;

  /** The generation of a worker that no longer holds leases. */
  long WORKER_LEFT = -1;

  /**
   * Returns an upper bound on the command's size in the log. The estimate is also accurate enough
   * for memory accounting.
   */
  default int estimatedBytes() {
    return OVERHEAD_BYTES;
  }

  /** Returns the number of messages that the command publishes. An append counts as one. */
  default int messageCount() {
    return 0;
  }

  /**
   * Returns whether applying the command can assign an ID to a message or a reservation. A fenced
   * shard rejects such commands. This method has no default, so that every command must decide.
   */
  boolean assignsIds();

  /** Returns whether the command changes nothing but the cluster map. */
  default boolean changesOnlyClusterMap() {
    return false;
  }

  /** Returns the minimum feature level that the command requires. */
  default int minLevel() {
    return FeatureLevel.FIRST;
  }

  /**
   * Returns whether a shard with the given hash range may apply the command. Returns false for a
   * command whose subjects a split has moved to another shard.
   */
  default boolean isWithin(HashRange range) {
    return true;
  }

  /** Assigns each message the next ID of its subject. */
  record AppendBatch(List<NewMessage> messages) implements Command {
    public AppendBatch {
      messages = List.copyOf(messages);
    }

    @Override
    public boolean assignsIds() {
      return true;
    }

    @Override
    public int estimatedBytes() {
      int estimatedBytes = OVERHEAD_BYTES;
      for (NewMessage message : messages) {
        estimatedBytes += message.estimatedBytes();
      }
      return estimatedBytes;
    }

    @Override
    public int messageCount() {
      return messages.size();
    }

    @Override
    public int minLevel() {
      return messages.stream().mapToInt(NewMessage::minLevel).max().orElse(FeatureLevel.FIRST);
    }

    @Override
    public boolean isWithin(HashRange range) {
      return range.modulus() == 1
          || messages.stream().allMatch(one -> range.contains(one.subject()));
    }
  }

  /** Applies commands in order, and returns one result per command. */
  record CommandBatch(List<SingleCommand> commands) implements Command {
    public CommandBatch {
      commands = List.copyOf(commands);
    }

    @Override
    public boolean assignsIds() {
      return commands.stream().anyMatch(Command::assignsIds);
    }

    @Override
    public boolean changesOnlyClusterMap() {
      return commands.stream().allMatch(Command::changesOnlyClusterMap);
    }

    @Override
    public int minLevel() {
      return commands.stream().mapToInt(Command::minLevel).max().orElse(FeatureLevel.FIRST);
    }

    @Override
    public int estimatedBytes() {
      return OVERHEAD_BYTES + commands.stream().mapToInt(Command::estimatedBytes).sum();
    }

    @Override
    public boolean isWithin(HashRange range) {
      return commands.stream().allMatch(command -> command.isWithin(range));
    }
  }

  /** A command that is kept as its protobuf message. Create it with a factory method below. */
  sealed interface ProtoCommand extends Command {
    /** Returns the command, without an origin or sequence number. */
    LogSubmission proto();

    @Override
    default boolean assignsIds() {
      // No default: a new command must not compile until it is listed here.
      return switch (proto().getCommandCase()) {
        case RESERVE_IDS -> true;
        case REPLACE_CLUSTER_MAP,
            RAISE_LEVEL,
            REPLACE_RETENTION,
            CREATE_SUBJECT,
            UPDATE_SUBJECT,
            PURGE_SUBJECT,
            DELETE_SUBJECT,
            SKIP_LOST,
            PRUNE_SUBJECTS,
            REGISTER_WORKER,
            APPLY_RETENTION,
            EXPIRE,
            SKIP_IDS,
            ADOPT_SUBJECTS,
            OPEN_ARCHIVE,
            MARK_REMOVED,
            MARK_ARCHIVED,
            EVICT ->
            false;
        case APPEND_BATCH,
            COMMAND_BATCH,
            ADVANCE_GROUP,
            REPLACE_GROUP,
            SPLIT_SHARD,
            COMMAND_NOT_SET ->
            throw new IllegalStateException(proto().getCommandCase() + " is not a ProtoCommand");
      };
    }

    @Override
    default boolean changesOnlyClusterMap() {
      return proto().hasReplaceClusterMap();
    }

    @Override
    default int estimatedBytes() {
      return 2 * OVERHEAD_BYTES + proto().getSerializedSize();
    }

    @Override
    default int minLevel() {
      return switch (proto().getCommandCase()) {
        case PRUNE_SUBJECTS -> FeatureLevel.SPLITS;
        case EVICT, SKIP_LOST -> FeatureLevel.ISOLATION;
        case APPLY_RETENTION ->
            proto().getApplyRetention().getTenantPrefixesCount() == 0
                ? FeatureLevel.FIRST
                : FeatureLevel.ISOLATION;
        default -> FeatureLevel.FIRST;
      };
    }
  }

  /** A command that only the shard's leader proposes. */
  record LeaderCommand(LogSubmission proto) implements ProtoCommand {}

  /** A command that any node can submit, and whose result is a single number. */
  sealed interface SingleCommand extends ProtoCommand {}

  /** A command that changes a shard's copy of cluster-wide state. */
  record ClusterCommand(LogSubmission proto) implements SingleCommand {}

  /**
   * Replaces the cluster map if its version is {@code basedOnVersion}. Returns the new version, or
   * 0 on a version conflict.
   */
  static ClusterCommand replaceClusterMap(long basedOnVersion, ByteString map) {
    var proto = LogSubmission.newBuilder();
    proto.getReplaceClusterMapBuilder().setBasedOnVersion(basedOnVersion).setMap(map);
    return new ClusterCommand(proto.build());
  }

  /** Returns a command that changes nothing at any feature level, and occupies space in the log. */
  static ClusterCommand noOp(int paddingBytes) {
    long noVersion = -1;
    return replaceClusterMap(noVersion, ByteString.copyFrom(new byte[paddingBytes]));
  }

  /**
   * Raises the shard's feature level for all later entries. Returns the level, which never
   * decreases.
   */
  static ClusterCommand raiseLevel(int level) {
    var proto = LogSubmission.newBuilder();
    proto.getRaiseLevelBuilder().setLevel(level);
    return new ClusterCommand(proto.build());
  }

  /**
   * Splits the shard after this entry, unless it has already been split. Each voter creates its
   * replica of the new shard from its own store.
   *
   * @param range the shard's hash range before the split
   * @param voters the voters' Raft addresses, keyed by member ID
   */
  record SplitShard(HashRange range, Map<String, String> voters) implements Command {
    public SplitShard {
      voters = Map.copyOf(voters);
    }

    /** Returns whether this command splits a store with the given hash range. */
    public boolean splits(HashRange stored) {
      return range.modulus() >= stored.modulus();
    }

    @Override
    public boolean assignsIds() {
      return false;
    }

    @Override
    public int estimatedBytes() {
      return OVERHEAD_BYTES + 8 * OVERHEAD_BYTES * voters.size();
    }

    @Override
    public int minLevel() {
      return FeatureLevel.SPLITS;
    }
  }

  /**
   * Confirms that the child shard of the last split is running, and deletes a batch of the subjects
   * that now belong to another shard.
   */
  static LeaderCommand pruneSubjects() {
    var proto = LogSubmission.newBuilder().setPruneSubjects(LogPruneSubjects.getDefaultInstance());
    return new LeaderCommand(proto.build());
  }

  /** A command that changes one subject and returns a message ID. */
  record SubjectCommand(Subject subject, LogSubmission proto) implements SingleCommand {
    @Override
    public int estimatedBytes() {
      return NewMessage.UTF8_BYTES_PER_CHAR * subject().name().length() + 2 * OVERHEAD_BYTES;
    }

    @Override
    public boolean isWithin(HashRange range) {
      return range.contains(subject());
    }
  }

  /**
   * Reserves the next {@code count} IDs of a subject. Returns the last reserved ID, or 0 if too
   * many IDs are unarchived.
   */
  static SubjectCommand reserveIds(Subject subject, int count) {
    if (count < 1) {
      throw new IllegalArgumentException("cannot reserve " + count + " IDs for subject " + subject);
    }
    var proto = LogSubmission.newBuilder();
    proto.getReserveIdsBuilder().setSubject(subject.name()).setCount(count);
    return new SubjectCommand(subject, proto.build());
  }

  /** Creates a subject. Returns its next ID, or 0 if it already exists. */
  static SubjectCommand createSubject(Subject subject, SettingsChange settings) {
    var proto = LogSubmission.newBuilder();
    proto
        .getCreateSubjectBuilder()
        .setSubject(subject.name())
        .setSettings(CommandCodec.toProto(settings));
    return new SubjectCommand(subject, proto.build());
  }

  /** Updates a subject's settings. Returns its next ID, or 0 if the subject is unknown. */
  static SubjectCommand updateSubject(Subject subject, SettingsChange settings) {
    var proto = LogSubmission.newBuilder();
    proto
        .getUpdateSubjectBuilder()
        .setSubject(subject.name())
        .setSettings(CommandCodec.toProto(settings));
    return new SubjectCommand(subject, proto.build());
  }

  /**
   * Logically deletes the messages up to the given ID, or all existing messages if the ID is above
   * the head. Returns the first ID that can still be read, or 0 if the subject does not exist.
   */
  static SubjectCommand purgeSubject(Subject subject, long upToId) {
    var proto = LogSubmission.newBuilder();
    proto.getPurgeSubjectBuilder().setSubject(subject.name()).setUpToId(upToId);
    return new SubjectCommand(subject, proto.build());
  }

  /**
   * Deletes a subject. Its IDs are never reused. Returns the next ID, or 0 if the subject does not
   * exist.
   */
  static SubjectCommand deleteSubject(Subject subject) {
    var proto = LogSubmission.newBuilder();
    proto.getDeleteSubjectBuilder().setSubject(subject.name());
    return new SubjectCommand(subject, proto.build());
  }

  /**
   * Creates, updates or deletes a group, provided that its current revision is {@code
   * basedOnRevision}. A null {@code group} deletes it. The start time is capped at the log time.
   * Returns 1 on success, or 0 on a revision conflict.
   */
  record ReplaceGroup(String name, long basedOnRevision, @Nullable Group group) implements Command {
    @Override
    public boolean assignsIds() {
      return false;
    }

    @Override
    public int estimatedBytes() {
      return 4 * OVERHEAD_BYTES + (group == null ? 0 : group.settings().getSerializedSize());
    }
  }

  /**
   * Applies cursor updates (steps) to a group if its epoch still matches. Returns one number per
   * step: 0 if the step is rejected, the message ID for a resend, and 1 otherwise.
   */
  record AdvanceGroup(String name, long epoch, List<Step> steps) implements Command {
    public AdvanceGroup {
      steps = List.copyOf(steps);
    }

    @Override
    public boolean assignsIds() {
      return steps.stream().anyMatch(Step::assignsId);
    }

    @Override
    public int estimatedBytes() {
      return 2 * OVERHEAD_BYTES + steps.stream().mapToInt(Step::estimatedBytes).sum();
    }
  }

  /**
   * Records that a worker may hold leases in a group, so that the next leader waits for the worker
   * to reconnect. Has no effect if the group's epoch has changed.
   *
   * @param generation increases each time the worker connects; {@link #WORKER_LEFT} if the worker
   *     no longer holds leases
   */
  static LeaderCommand registerWorker(String name, long epoch, long session, long generation) {
    var proto = LogSubmission.newBuilder();
    proto
        .getRegisterWorkerBuilder()
        .setName(name)
        .setEpoch(epoch)
        .setSession(session)
        .setGeneration(generation);
    return new LeaderCommand(proto.build());
  }

  /**
   * Replaces the retention policies with a newer version. Returns 1 on success, or 0 if the version
   * is not newer.
   */
  static ClusterCommand replaceRetention(
      long version, List<RetentionPolicy> policies, boolean isPaused) {
    var proto = LogSubmission.newBuilder();
    proto
        .getReplaceRetentionBuilder()
        .setVersion(version)
        .setPaused(isPaused)
        .addAllPolicies(policies.stream().map(RetentionPolicy::toProto).toList());
    return new ClusterCommand(proto.build());
  }

  /**
   * Enforces the retention policies of the given subjects.
   *
   * @param tenantPrefixes the subject prefixes of the tenants that own these subjects, used to keep
   *     each tenant's ID floors separate
   */
  static LeaderCommand applyRetention(List<Subject> subjects, List<String> tenantPrefixes) {
    var proto = LogSubmission.newBuilder();
    proto
        .getApplyRetentionBuilder()
        .addAllSubjects(subjects.stream().map(Subject::name).toList())
        .addAllTenantPrefixes(tenantPrefixes);
    return new LeaderCommand(proto.build());
  }

  /**
   * Removes expired messages, expired idempotency keys and logically deleted messages, up to {@code
   * maxRows} of each kind. Also continues the groups' scans for pre-existing work.
   */
  static LeaderCommand expire(int maxRows) {
    var proto = LogSubmission.newBuilder();
    proto.getExpireBuilder().setMaxRows(maxRows);
    return new LeaderCommand(proto.build());
  }

  /**
   * Skips every ID that a restored shard may have assigned after its backup. New IDs start above
   * the next entry's timestamp in microseconds. A fixed offset would reuse IDs if the same backup
   * were restored twice.
   */
  static LeaderCommand skipIds() {
    var proto = LogSubmission.newBuilder().setSkipIds(LogSkipIds.getDefaultInstance());
    return new LeaderCommand(proto.build());
  }

  /**
   * Imports subjects from the archive before the shard's archive is marked as initialized. Subjects
   * that already exist are reimported. Has an effect only if {@link #openArchive} would take
   * effect.
   *
   * @param incarnation the log's incarnation; only the value in the first such command is used
   */
  static LeaderCommand adoptSubjects(Incarnation incarnation, List<AdoptedSubject> subjects) {
    var proto =
        LogSubmission.newBuilder().setAdoptSubjects(CommandCodec.toProto(incarnation, subjects));
    return new LeaderCommand(proto.build());
  }

  /**
   * A subject that a new log imports from the archive.
   *
   * @param reserved the reserved ranges in ascending ID order; a range that ends at the head can
   *     still grow
   * @param continued whether this record only adds {@code reserved} to a previously imported
   *     subject. Continuation records are needed because a subject can have more ranges than one
   *     log entry can hold
   */
  record AdoptedSubject(ArchivedSubject known, List<ReservedRange> reserved, boolean continued) {
    public AdoptedSubject {
      reserved = List.copyOf(reserved);
    }
  }

  /**
   * Marks the archive as initialized. From then on, IDs may be assigned, and everything that gets
   * an ID must be archived. Takes effect once per log. Below feature level 3, the log must not have
   * assigned any ID yet.
   */
  static LeaderCommand openArchive(long incarnation) {
    var proto = LogSubmission.newBuilder();
    proto.getOpenArchiveBuilder().setIncarnation(incarnation);
    return new LeaderCommand(proto.build());
  }

  /**
   * Records that the logically deleted messages up to the given ID have also been removed from the
   * archive.
   */
  static LeaderCommand markRemoved(Subject subject, long upToId) {
    var proto = LogSubmission.newBuilder();
    proto.getMarkRemovedBuilder().setSubject(subject.name()).setUpToId(upToId);
    return new LeaderCommand(proto.build());
  }

  /**
   * Marks all entries up to the given log index as archived, which removes them from the archive
   * backlog.
   */
  static LeaderCommand markArchived(long upToIndex) {
    var proto = LogSubmission.newBuilder();
    proto.getMarkArchivedBuilder().setUpToIndex(upToIndex);
    return new LeaderCommand(proto.build());
  }

  /**
   * Lets replicas delete their copies of a subject's oldest local messages, which the leader has
   * verified in the archive. The command is also used to backfill the evicted ranges of messages
   * that were deleted from the store without being recorded. It has no effect unless it starts
   * where the subject's previous eviction ended.
   *
   * @param ranges the subranges that contain messages, in ID order
   */
  static LeaderCommand evict(Subject subject, long fromId, long toId, List<EvictedRange> ranges) {
    var proto = LogSubmission.newBuilder();
    proto.getEvictBuilder().setSubject(subject.name()).setFromId(fromId).setToId(toId);
    ranges.forEach(range -> proto.getEvictBuilder().addRanges(range.toProto()));
    return new LeaderCommand(proto.build());
  }

  /**
   * Skips evicted messages that the archive has lost, so that readers continue after them. Returns
   * how many messages it has skipped; one command skips a limited number of ranges.
   */
  static SubjectCommand skipLost(Subject subject, long fromId, long toId) {
    var proto = LogSubmission.newBuilder();
    proto.getSkipLostBuilder().setSubject(subject.name()).setFromId(fromId).setToId(toId);
    return new SubjectCommand(subject, proto.build());
  }
}

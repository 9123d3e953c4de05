package org.raftbroker.raft.write;

import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.ShardPhase;
import org.raftbroker.storage.ShardReader;

/**
 * Decides whether a shard accepts a write, given its archive and its disks, and whether this node
 * is fenced because its log may be behind the databases. That is unrelated to a {@link
 * PublishFence}. Thread-safe; never blocks.
 */
public final class Admission {

  /**
   * The probe interval while clients are publishing. It bounds how long a node takes to learn that
   * the disks are full or have space again.
   */
  private static final long BUSY_PROBE_MILLIS = 100;

  private final int number;
  private final ShardReader reader;
  private final RaftReplica replica;
  private final Supplier<ArchiveState> remoteState;
  private final LeaderSearch leaders;
  private final ReplicaDirectory directory;
  private final OptionalLong maxBacklogBytes;

  private volatile @Nullable BrokerException fence;

  Admission(
      int number,
      ShardReader reader,
      RaftReplica replica,
      Supplier<ArchiveState> remoteState,
      LeaderSearch leaders,
      WriteContext context) {
    this.number = number;
    this.reader = reader;
    this.replica = replica;
    this.remoteState = remoteState;
    this.leaders = leaders;
    this.directory = context.directory();
    this.maxBacklogBytes = context.maxBacklogBytes();
  }

  /** Returns an error if the shard cannot assign IDs now, or null otherwise. */
  @Nullable BrokerException rejection(HashRange range) {
    BrokerException fenced = fence;
    BrokerException rejection = fenced == null ? notOpen() : fenced;
    if (rejection == null && isArchived()) {
      rejection = backlogError(range, appliedState());
    }
    if (rejection == null && !leaders.leads()) {
      leaders.probe(BUSY_PROBE_MILLIS);
    }
    return rejection == null ? publishError() : rejection;
  }

  /** Returns an error if a command cannot be submitted now, or null otherwise. */
  @Nullable BrokerException rejection(HashRange range, SingleCommand command) {
    BrokerException tooNew = directory.rejection(command.minLevel());
    if (tooNew != null || command.changesOnlyClusterMap()) {
      return tooNew;
    }
    return command.assignsIds() ? rejection(range) : notOpen();
  }

  /**
   * Returns the leader's error for another node's submissions, or null if it accepts them. A probe
   * has no submissions.
   */
  @Nullable RuntimeException forwardingError(List<Submission> submissions) {
    if (submissions.isEmpty()) {
      return replica.diskFull();
    }
    boolean isStarting = awaitsArchiveInitialization() || awaitsInitialLevel();
    return (isStarting && !areClusterMapChanges(submissions))
            || (fence != null
                && submissions.stream().map(Submission::command).anyMatch(Command::assignsIds))
        ? new IllegalStateException("shard " + number + " is not assigning IDs yet")
        : null;
  }

  /**
   * Makes this node reject the commands that assign IDs with the given error. If it leads, other
   * nodes retry theirs. Passing null lifts the fence.
   */
  public void fence(@Nullable BrokerException error) {
    fence = error;
  }

  /** Returns the error for commands that assign IDs if this node is fenced, or null otherwise. */
  public @Nullable BrokerException fenceError() {
    return fence;
  }

  /**
   * Returns the error with which the leader rejects publishes when disks are full, or null if it
   * accepts publishes.
   */
  public @Nullable BrokerException publishError() {
    return leaders.leads() || leaders.leaderHint() == null
        ? replica.diskFull()
        : leaders.contact.rejection();
  }

  /**
   * Returns an error if the shard is not yet open for writes, or null otherwise. With an archive, a
   * shard is opened by the log entry that initializes it. Checking the local replica's applied
   * state is sufficient, because any later submission follows that entry in the log. Without a
   * serving replica, the check uses the state last reported by a remote replica, and the leader has
   * the final say.
   */
  private @Nullable BrokerException notOpen() {
    if (awaitsInitialLevel()) {
      return new BrokerException(
          Reason.REPLICA_UNAVAILABLE,
          "shard %s is new, and this node has not learned the cluster's feature level yet; retry"
              .formatted(number));
    }
    return !isArchived() || leaders.problem() != null || !mayBeNew() || appliedState().open()
        ? null
        : new BrokerException(
            Reason.ARCHIVE_NOT_OPEN,
            String.format(
                "shard %s cannot assign IDs until it has read the used IDs from the"
                    + " catalog; see the leader's log for the cause of the delay",
                number));
  }

  /**
   * Returns an error if the archive is so far behind that the shard must stop assigning IDs, or
   * null otherwise.
   */
  @Nullable BrokerException backlogError(HashRange range, ArchiveState state) {
    long shareBytes = maxBacklogBytes.orElseThrow() / range.modulus();
    if (state.backlogBytes() < shareBytes && !state.hasTooManyIds()) {
      return null;
    }
    return new BrokerException(
        Reason.ARCHIVE_BACKLOG_FULL,
        String.format(
            "shard %s has %s unarchived messages (%s bytes); the limit per shard is %s"
                + " bytes (archive.maxBacklogBytes) and %s IDs; check that Cassandra and"
                + " PostgreSQL are healthy, and retry later",
            range.number(),
            state.backlogMessages(),
            state.backlogBytes(),
            shareBytes,
            ArchiveState.MAX_BACKLOG_IDS));
  }

  private boolean isArchived() {
    return maxBacklogBytes.isPresent();
  }

  /**
   * Returns false once the local replica or the cluster map shows that the shard is initialized.
   */
  private boolean mayBeNew() {
    return replica.serves()
        ? reader.ifServed(ShardReader::phase).filter(phase -> phase != ShardPhase.NEW).isEmpty()
        : leaders.isOnlyReplica() || directory.rejection(ShardPhase.INITIALIZED_LEVEL) != null;
  }

  /** Returns whether the local replica is rejecting writes until its archive is initialized. */
  public boolean awaitsArchiveInitialization() {
    return isArchived() && !localState().open() && mayBeNew();
  }

  /** Returns the feature level that the local log must record before any other entry, if any. */
  OptionalInt missingLevel() {
    return isUnusedAtFirstLevel()
        ? directory.initialLevel().stream().filter(level -> level > FeatureLevel.FIRST).findAny()
        : OptionalInt.empty();
  }

  private boolean awaitsInitialLevel() {
    return isUnusedAtFirstLevel() && directory.initialLevel().isEmpty();
  }

  /** A log with subjects at the first level is from release 1.0; only an upgrade raises it. */
  private boolean isUnusedAtFirstLevel() {
    return reader
            .ifServed(
                store -> store.level() == FeatureLevel.FIRST && store.lastSubjectNumber() == 0)
            .orElse(false)
        && !awaitsArchiveInitialization();
  }

  private ArchiveState appliedState() {
    return replica.serves() || leaders.isOnlyReplica() ? localState() : remoteState.get();
  }

  private ArchiveState localState() {
    return reader.ifServed(ShardReader::archive).orElse(ArchiveState.NONE);
  }

  /**
   * Returns whether all submissions change the cluster map, which must be writable before the
   * shard's archive is initialized.
   */
  private static boolean areClusterMapChanges(List<Submission> submissions) {
    return submissions.stream().map(Submission::command).allMatch(Command::changesOnlyClusterMap);
  }
}

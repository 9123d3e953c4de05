package org.raftbroker.storage;

import java.util.List;
import java.util.OptionalLong;

/**
 * How far a database has followed a shard's log.
 *
 * @param incarnation the {@link Incarnation#number} of that log
 * @param logIndex the last entry of which the database may contain data; -1 if there is none
 * @param timeMillis a time that the log reached before any later message; 0 if unknown
 * @param completeIndex the index up to which no data is missing; empty if unknown
 * @param skippedIds the total of IDs that the log's recoveries have skipped; 0 if unknown
 */
public record LogPosition(
    int shard,
    long incarnation,
    long logIndex,
    long timeMillis,
    OptionalLong completeIndex,
    long skippedIds) {
  /** How a database's history relates to a log. */
  public enum Relation {
    /** The log has everything that the database has, and can backfill the rest. */
    CONTAINED,
    /** The log is an older copy of the log that the database followed. */
    AHEAD,
    /** The log is an older copy, and has continued. It may have assigned the same IDs again. */
    DIVERGED,
    /** A recovery has replaced the log. */
    SUPERSEDED
  }

  /**
   * Compares this position with a replica. This is Raft's log matching (section 5.3 of the Raft
   * paper), with times instead of terms, because a log that was rolled back repeats its terms. Has
   * no side effects, but may wait for a store write.
   *
   * @param number the replica's shard number. Positions of other shards count as contained, unless
   *     they stem from a split that the log lacks
   */
  public Relation relationTo(ShardReader log, int number, int firstShards) {
    // While an entry is marked as archived, it has left the backlog before the archived index
    // moves.
    return log.consistently(view -> compareWith(view, number, firstShards));
  }

  private Relation compareWith(ShardReader log, int number, int firstShards) {
    if (shard % Math.max(firstShards, log.split().range().modulus()) != number) {
      return Relation.CONTAINED;
    }
    ArchiveState state = log.archive();
    if (incarnation != state.incarnation().number()) {
      return incarnation > state.incarnation().number() ? Relation.SUPERSEDED : Relation.CONTAINED;
    }
    if (shard == number ? logIndex <= state.archivedIndex() || hasSameEntry(log) : logIndex < 0) {
      return Relation.CONTAINED;
    }
    return precedes(log.lastTimeMillis()) ? Relation.DIVERGED : Relation.AHEAD;
  }

  private boolean hasSameEntry(ShardReader log) {
    List<BacklogRange> entry = log.backlog(logIndex - 1, 1, 1);
    return !entry.isEmpty()
        && entry.get(0).logIndex() == logIndex
        && !precedes(
            BacklogRange.firstPublishMillis(entry, log)
                .orElseGet(() -> log.backlogMillis(logIndex)));
  }

  private boolean precedes(long logMillis) {
    // The position's time is one millisecond early if the next entry has the same log time.
    return timeMillis != 0 && timeMillis + 1 < logMillis;
  }

  /** Returns whether this database has all the data that the other database lists. */
  public boolean covers(LogPosition other) {
    return shard == other.shard
        && incarnation == other.incarnation
        && completeIndex.isPresent()
        && completeIndex.getAsLong() >= other.logIndex;
  }
}

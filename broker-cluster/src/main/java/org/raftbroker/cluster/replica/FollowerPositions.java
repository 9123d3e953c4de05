package org.raftbroker.cluster.replica;

import java.util.Collection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Decides on a leader how much of the log the shard's replicas keep for each other. The log is kept
 * for a responsive replica until it has caught up, and for an absent replica while sending the log
 * is cheaper than sending a snapshot. The leader passes the result to its followers, so that the
 * next leader has the same entries. Thread-safe.
 */
public final class FollowerPositions {
  /** The time without a report after which a replica is absent. Exceeds a stalled append. */
  private static final long ABSENT_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final LongSupplier nanoClock;
  private final Map<String, Position> positionByMember = new ConcurrentHashMap<>();

  // Guarded by "this".
  private long electedTerm = -1;
  private long electedIndex = Long.MAX_VALUE - 1;

  private record Position(long term, long index, boolean isPaused, long reportedNanos) {}

  public FollowerPositions(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /** Records the end of the leader's log. Only the first call in a term has an effect. */
  public synchronized void lead(long term, long lastIndex) {
    if (electedTerm != term) {
      electedTerm = term;
      electedIndex = lastIndex;
    }
  }

  /**
   * Records a replica's position.
   *
   * @param term the leader's term
   * @param index the last entry in the replica's log, or in the snapshot that it is receiving
   * @param isPaused whether the replica receives nothing, because its disk lacks space
   */
  public void record(String memberId, long term, long index, boolean isPaused) {
    positionByMember.put(memberId, new Position(term, index, isPaused, nanoClock.getAsLong()));
  }

  /**
   * Returns the first entry to keep, or {@code Long.MAX_VALUE} if no replica needs any.
   *
   * @param members the other members that have or should have a replica
   * @param firstIndex the first entry that the leader still has
   * @param firstCheapIndex the first entry from which the log is worth keeping for an absent
   *     replica
   */
  public synchronized long firstNeeded(
      Collection<String> members, long term, long firstIndex, long firstCheapIndex) {
    positionByMember.keySet().retainAll(members);
    long first = Long.MAX_VALUE;
    for (String member : members) {
      Position position = positionByMember.get(member);
      if (position == null || position.term != term) {
        // The replica has not responded to this leader, so it may be anywhere before the election.
        if (electedIndex + 1 >= Math.max(firstIndex, firstCheapIndex)) {
          first = Math.min(first, firstCheapIndex);
        }
      } else if (position.index + 1
          >= (isReceiving(position) ? firstIndex : Math.max(firstIndex, firstCheapIndex))) {
        // Raft's consistency check also needs the last entry that the replica has.
        first = Math.min(first, Math.max(0, position.index));
      }
    }
    return first;
  }

  private boolean isReceiving(Position position) {
    return !position.isPaused && nanoClock.getAsLong() - position.reportedNanos < ABSENT_NANOS;
  }
}

package org.raftbroker.storage;

import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * A shard's deduplication state for one origin (producer session): its progress and its latest
 * results.
 *
 * @param lastTimeMillis the log time of the last submission
 * @param outcomes the results of the latest {@link #WINDOW} submissions, keyed by sequence number
 */
public record OriginState(
    long lastSequence, long lastTimeMillis, SortedMap<Long, Outcome> outcomes) {
  /** Maximum number of in-flight submissions per origin (producer session). */
  public static final int WINDOW = 8;

  public static final OriginState NEW = new OriginState(0, 0, new TreeMap<>());

  /**
   * The sequence number of a retired producer session. It exceeds any real sequence number, so all
   * further submissions are rejected.
   */
  private static final long RETIRED_SEQUENCE = Long.MAX_VALUE - 1;

  public OriginState {
    outcomes = Collections.unmodifiableSortedMap(outcomes);
  }

  /**
   * Returns the state after applying the next submission, {@code sequence}, with {@code outcome}.
   */
  public OriginState applied(long sequence, long timeMillis, Outcome outcome) {
    var latest = new TreeMap<>(outcomes.tailMap(sequence - WINDOW + 1));
    latest.put(sequence, outcome);
    return new OriginState(sequence, timeMillis, latest);
  }

  /** Returns the total number of message IDs in the results that are retained for deduplication. */
  public long ids() {
    return outcomes.values().stream().mapToLong(Outcome::size).sum();
  }

  /**
   * Returns a retired copy of this state, without its stored results. A retired producer session
   * accepts no further submissions, so a late retry fails instead of being applied twice.
   */
  public OriginState retired() {
    return NEW.applied(RETIRED_SEQUENCE, lastTimeMillis, Outcome.NO_IDS);
  }
}

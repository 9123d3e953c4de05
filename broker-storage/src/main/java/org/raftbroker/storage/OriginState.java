package org.raftbroker.storage;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A shard's deduplication state for one origin (producer session): its progress and its latest
 * results.
 *
 * @param lastTimeMillis the log time of the last submission
 * @param outcomes the results of up to {@link #WINDOW} consecutive submissions, which end with
 *     {@code lastSequence}
 */
public record OriginState(long lastSequence, long lastTimeMillis, List<Outcome> outcomes) {
  /** Maximum number of in-flight submissions per origin (producer session). */
  public static final int WINDOW = 8;

  public static final OriginState NEW = new OriginState(0, 0, List.of());

  /**
   * The sequence number of a retired producer session. It exceeds any real sequence number, so all
   * further submissions are rejected.
   */
  private static final long RETIRED_SEQUENCE = Long.MAX_VALUE - 1;

  public OriginState {
    outcomes = List.copyOf(outcomes);
  }

  /** Returns a submission's result, or null if it is not among the latest. */
  public @Nullable Outcome outcome(long sequence) {
    return sequence > lastSequence || sequence <= lastSequence - outcomes.size()
        ? null
        : outcomes.get(outcomes.size() - 1 - (int) (lastSequence - sequence));
  }

  /**
   * Returns the state after applying the next submission, {@code sequence}, with {@code outcome}.
   */
  public OriginState applied(long sequence, long timeMillis, Outcome outcome) {
    int kept = sequence == lastSequence + 1 ? Math.min(outcomes.size(), WINDOW - 1) : 0;
    Outcome[] latest =
        outcomes.subList(outcomes.size() - kept, outcomes.size()).toArray(new Outcome[kept + 1]);
    latest[kept] = outcome;
    return new OriginState(sequence, timeMillis, List.of(latest));
  }

  /** Returns the total number of message IDs in the results that are retained for deduplication. */
  public long ids() {
    return outcomes.stream().mapToLong(Outcome::size).sum();
  }

  /**
   * Returns a retired copy of this state, without its stored results. A retired producer session
   * accepts no further submissions, so a late retry fails instead of being applied twice.
   */
  public OriginState retired() {
    return NEW.applied(RETIRED_SEQUENCE, lastTimeMillis, Outcome.NO_IDS);
  }
}

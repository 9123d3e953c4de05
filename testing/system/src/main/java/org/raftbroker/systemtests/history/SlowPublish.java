package org.raftbroker.systemtests.history;

import java.time.Duration;
import java.time.Instant;
import java.util.List;

/**
 * An acknowledged publish with its timing and its nodes, to help find the cause of a delay in the
 * nodes' logs.
 *
 * @param took time from the first attempt to the acknowledgement
 * @param begunAt time of the first attempt, on the clock that the logs use
 */
public record SlowPublish(Duration took, Instant begunAt, String subject, List<Attempt> attempts) {
  public SlowPublish {
    attempts = List.copyOf(attempts);
  }

  @Override
  public String toString() {
    return took.toMillis() + " ms on " + subject + " from " + begunAt + ": " + attempts;
  }
}

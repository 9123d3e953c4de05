package org.raftbroker.systemtests.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.TestReporter;
import org.raftbroker.systemtests.history.Verdict;
import org.raftbroker.systemtests.load.Load;

/** The checks at the end of every test under load. */
public final class FinalChecks {
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(90);

  private FinalChecks() {}

  /**
   * Checks that every acknowledged message is stored once, in order, on every node. Reports the
   * longest time without an acknowledgement.
   */
  public static void verify(Load load, TestReporter reporter) throws InterruptedException {
    Verdict verdict = load.settle(STEP_TIMEOUT);
    reporter.publishEntry(
        "outcome",
        verdict
            + ", "
            + load.retries()
            + " retries, longest stretch without a successful publish "
            + load.longestStretchWithoutAcknowledgement().toMillis()
            + " ms");
    assertThat(verdict.findings()).as("%s", verdict).isEmpty();
    assertThat(load.givenUp()).as("messages not acknowledged, despite retries").isZero();
  }
}

package org.apache.ratis.server.impl;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.apache.ratis.util.AwaitForSignal;
import org.junit.jupiter.api.Test;

/**
 * Regression test: at 1,000 publishes per second, a lost wakeup stalled the leader for 100 ms every
 * few seconds.
 */
class CommitSignalTest {
  @Test
  void signalsSentBeforeWaitingCauseExactlyOneWakeup() throws InterruptedException {
    AwaitForSignal commits = new CommitSignal();

    commits.signal();
    commits.signal();

    assertThat(commits.await(1, TimeUnit.MILLISECONDS)).isTrue();
    assertThat(commits.await(1, TimeUnit.MILLISECONDS)).isFalse();
  }
}

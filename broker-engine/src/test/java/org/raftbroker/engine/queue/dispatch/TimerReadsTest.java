package org.raftbroker.engine.queue.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class TimerReadsTest {
  @Test
  void readsPauseUntilEveryResumeHasEndedAndAreThenDueAtOnce() {
    TimerReads reads = new TimerReads(500);

    reads.onResumeProposed();
    reads.onResumeProposed();
    reads.onResumeEnded();
    assertThat(reads.isDue(1_000)).as("the store still has a resumed timer").isFalse();
    assertThat(reads.isScheduled()).isTrue();

    reads.onResumeEnded();
    assertThat(reads.dueMillis()).isEqualTo(SubjectQueue.IMMEDIATELY);
  }
}

package org.raftbroker.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

final class SystemSchedulerTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  @AutoClose private final Scheduler scheduler = SystemScheduler.create("test", 1);

  @Test
  void periodicTaskRunsAgainAfterFailure() throws InterruptedException {
    CountDownLatch runs = new CountDownLatch(3);

    scheduler.every(
        Duration.ZERO,
        Duration.ofMillis(1),
        () -> {
          runs.countDown();
          throw new IllegalStateException("thrown by the test");
        });

    assertThat(runs.await(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
  }

  @Test
  void futureFailsIfNotCompletedWithinTimeout() {
    assertThat(scheduler.within(Duration.ofMillis(1), new CompletableFuture<>()))
        .failsWithin(TIMEOUT)
        .withThrowableThat()
        .withCauseInstanceOf(TimeoutException.class);
  }

  @Test
  void completedFutureCancelsItsTimer() {
    var threads = (ScheduledThreadPoolExecutor) ((SystemScheduler) scheduler).threads();

    scheduler.within(Duration.ofDays(1), new CompletableFuture<String>()).complete("done");

    assertThat(threads.getQueue()).isEmpty();
  }

  @Test
  void closingSchedulerDropsOnlyItsOwnTasks() {
    try (Scheduler fork = scheduler.fork("fork", 1)) {
      scheduler.close();

      CompletableFuture<Void> dropped =
          scheduler.after(Duration.ZERO).thenRunAsync(() -> {}, scheduler);

      assertThat(fork.after(Duration.ofMillis(10))).succeedsWithin(TIMEOUT);
      assertThat(dropped).isNotDone();
    }
  }
}

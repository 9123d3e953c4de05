package org.raftbroker.time;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

/**
 * Regression test: background failures were logged only at DEBUG, and an Error silently terminated
 * a task.
 */
final class BackgroundTaskTest {
  private final Logger logger = (Logger) LoggerFactory.getLogger(BackgroundTask.class);

  private final List<Level> logged = new ArrayList<>();
  private final AppenderBase<ILoggingEvent> appender =
      new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
          if (event.getLevel().isGreaterOrEqual(Level.WARN)) {
            logged.add(event.getLevel());
          }
        }
      };
  private long nanos;
  private final BackgroundTasks tasks = new BackgroundTasks(() -> nanos);
  private final BackgroundTask task = tasks.register("expiry", 3);

  @BeforeEach
  void captureLog() {
    appender.start();
    logger.addAppender(appender);
  }

  @AfterEach
  void releaseLog() {
    logger.detachAppender(appender);
  }

  @Test
  void ignoresFailuresDuringAnElection() {
    runFor(
        5,
        () -> {
          throw new TimeoutException();
        });
    runFor(60, () -> {});

    assertThat(tasks.problems()).isEmpty();
    assertThat(logged).isEmpty();
  }

  @Test
  void reportsPersistentFailureWithoutFloodingLog() {
    runFor(
        400,
        () -> {
          throw new ExecutionException(new IOException("disk failed"));
        });

    assertThat(tasks.problems())
        .containsExactly(
            "background task expiry of shard 3 has been failing for 400 s: disk failed");
    assertThat(task.sinceSuccess()).hasSeconds(400);
    assertThat(logged).containsExactly(Level.WARN, Level.ERROR);
    task.run(() -> {});
    assertThat(tasks.problems()).isEmpty();
  }

  @Test
  void reportsAnErrorImmediatelyEvenIfOtherStepsSucceed() {
    for (int i = 0; i < 100; i++) {
      task.run(() -> {
        throw new StackOverflowError();
      });
      task.run(() -> {});
    }

    assertThat(tasks.problems()).singleElement().asString().contains("StackOverflowError");
    assertThat(logged).containsExactly(Level.ERROR);
  }

  @Test
  void reportsABugInAnAsynchronousStep() {
    assertThat(
            task.track(() -> {
              throw new NullPointerException();
            }))
        .isCompletedExceptionally();

    assertThat(logged).containsExactly(Level.ERROR);
  }

  @Test
  void reportsAStepThatNeverFinishes() {
    assertThat(task.track(CompletableFuture<String>::new)).isNotDone();

    nanos += BackgroundTask.DEFAULT_TIMEOUT.toNanos();

    assertThat(tasks.problems()).singleElement().asString().contains("is stuck");
  }

  @Test
  void distinguishesSlowProgressFromRepeatedRestarts() {
    ProgressDeadline deadline = new ProgressDeadline(() -> nanos);
    runFor(600, () -> deadline.check(nanos, "no progress"));
    assertThat(logged).isEmpty();

    deadline.reset();
    runFor(90, () -> deadline.check(TimeUnit.NANOSECONDS.toSeconds(nanos) % 5, "no progress"));

    assertThat(tasks.problems()).singleElement().asString().endsWith("no progress");
  }

  @Test
  void reportsAnUncaughtExceptionInAForkedScheduler() {
    try (Scheduler scheduler = SystemScheduler.create("test", 1);
        Scheduler fork = scheduler.fork("fork", 1)) {
      fork.execute(() -> {
        throw new IllegalStateException("thrown by the test");
      });
      fork.after(Duration.ZERO).join();

      assertThat(scheduler.tasks().problems()).hasSize(1);
    }
  }

  private void runFor(int seconds, BackgroundTask.Step step) {
    for (int i = 0; i < seconds; i++) {
      task.run(step);
      nanos += TimeUnit.SECONDS.toNanos(1);
      tasks.logProblems();
    }
  }
}

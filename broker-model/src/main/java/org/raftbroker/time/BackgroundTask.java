package org.raftbroker.time;

import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Failures;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Runs the iterations (steps) of one background task, and records whether they succeed. The owner
 * of the task decides when, and on which thread, a step runs.
 *
 * <p>A task has a <em>problem</em> if it has been failing for {@link #GRACE_PERIOD}, if it recently
 * hit a bug, or if no step has finished within its timeout. The timeout also detects a task that is
 * no longer scheduled.
 *
 * <p>Some tasks need several steps for one outcome, such as a saved snapshot, so a successful step
 * proves little. Such a task has a {@linkplain #withDeadline deadline}, and also has a problem if
 * its next outcome is overdue. Thread-safe; no lock is held while a step runs.
 */
public final class BackgroundTask {
  private static final Logger log = LoggerFactory.getLogger(BackgroundTask.class);

  /**
   * How long a task may fail before it is reported. Longer than a leader election, during which
   * failures are normal.
   */
  static final Duration GRACE_PERIOD = Duration.ofSeconds(10);

  /**
   * The interval at which a persistent problem is logged. A task is also reported as unhealthy for
   * this long after a programming error.
   */
  static final Duration REPORT_PERIOD = Duration.ofMinutes(5);

  /**
   * The default step timeout. It is several times the longest timeout for a call to another node.
   */
  static final Duration DEFAULT_TIMEOUT = Duration.ofMinutes(2);

  private final String name;
  private final String label;
  private final BackgroundTasks tasks;

  // Guarded by this.
  private Duration timeout = DEFAULT_TIMEOUT;
  private @Nullable Duration deadline;
  private long finishedNanos;
  private long succeededNanos;
  private Duration inheritedAge = Duration.ZERO;
  private @Nullable Throwable failure;
  private @Nullable Throwable failureSinceOutcome;
  private long failingSinceNanos;
  private @Nullable Throwable bug;
  private long bugNanos;
  private boolean isReported;
  private long reportedNanos;

  /** One step of a task. */
  public interface Step {
    void run() throws Exception;
  }

  BackgroundTask(String name, String label, BackgroundTasks tasks) {
    this.name = name;
    this.label = label;
    this.tasks = tasks;
    this.finishedNanos = tasks.nanoTime();
    this.succeededNanos = finishedNanos;
  }

  /** Sets the maximum interval between step completions, and returns this task. */
  public synchronized BackgroundTask withTimeout(Duration maximum) {
    timeout = maximum;
    return this;
  }

  /**
   * Sets the maximum interval between calls of {@link #onOutcome}, and returns this task. From then
   * on, only these calls count as success.
   */
  public synchronized BackgroundTask withDeadline(Duration maximum) {
    deadline = maximum;
    return this;
  }

  /** Records that the task has achieved its purpose, or that it has nothing to do on this node. */
  public synchronized void onOutcome() {
    succeededNanos = tasks.nanoTime();
    inheritedAge = Duration.ZERO;
    failureSinceOutcome = null;
  }

  /**
   * Records the age of the last outcome, which another node or process achieved. The task still
   * gets a full deadline of its own, unless a step fails.
   */
  public synchronized void onEarlierOutcome(Duration age) {
    inheritedAge = age.minus(since(succeededNanos));
  }

  /** Runs a step on the calling thread, and returns whether it succeeded. Never throws. */
  public boolean run(Step step) {
    try {
      step.run();
      succeeded();
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (Exception | Error e) {
      failed(e);
    }
    return false;
  }

  /** Starts an asynchronous step, and returns its result. An exception fails the future. */
  public <T> CompletableFuture<T> track(Supplier<CompletableFuture<T>> step) {
    return CompletableFuture.completedFuture(step)
        .thenCompose(Supplier::get)
        .whenComplete((result, thrown) -> {
          if (thrown == null) {
            succeeded();
          } else {
            failed(thrown);
          }
        });
  }

  private synchronized void succeeded() {
    finishedNanos = tasks.nanoTime();
    succeededNanos = deadline == null ? finishedNanos : succeededNanos;
    failure = null;
  }

  private synchronized void failed(Throwable thrown) {
    if (tasks.isClosed() || Thread.currentThread().isInterrupted()) {
      // Ignore the failure, because shutdown aborts running steps.
      return;
    }
    Throwable cause = Failures.unwrap(thrown);
    finishedNanos = tasks.nanoTime();
    if (failure == null) {
      failingSinceNanos = finishedNanos;
    }
    failure = cause;
    failureSinceOutcome = cause;
    if (isBug(thrown)) {
      reportBug(cause);
    } else {
      log.atDebug()
          .setCause(cause)
          .addKeyValue("task", label)
          .log("background task failed; retrying");
    }
  }

  synchronized void reportBug(Throwable cause) {
    if (bug == null || hasPassed(REPORT_PERIOD, bugNanos)) {
      bug = cause;
      bugNanos = tasks.nanoTime();
      log.atError()
          .setCause(cause)
          .addKeyValue("task", label)
          .log("background task failed unexpectedly");
    }
  }

  /**
   * Distinguishes programming errors from outages, which have checked or dedicated exception types.
   * An {@link IllegalStateException} in a future is not a bug, because a replica that is starting
   * or stopping fails proposals with that exception.
   */
  private static boolean isBug(Throwable thrown) {
    Throwable cause = Failures.unwrap(thrown);
    return cause instanceof Error
        || (cause instanceof RuntimeException
            && Set.of("java.lang", "java.util", "java.nio", "java.time")
                .contains(cause.getClass().getPackageName())
            && (!(cause instanceof IllegalStateException)
                || thrown instanceof IllegalStateException));
  }

  /** Returns the task name. Instances of a per-shard task all have the same name. */
  public String name() {
    return name;
  }

  /** Returns the time since the last success, or since the task was registered. */
  public synchronized Duration sinceSuccess() {
    return since(succeededNanos).plus(inheritedAge);
  }

  /** Returns a description of the task's problem, or null if the task is healthy. */
  public synchronized @Nullable String problem() {
    if (hasPassed(timeout, finishedNanos)) {
      return "background task %s is stuck: no step has finished for %s s"
          .formatted(label, since(finishedNanos).toSeconds());
    }
    if (failure != null && hasPassed(GRACE_PERIOD, failingSinceNanos)) {
      return "background task %s has been failing for %s s: %s"
          .formatted(label, since(failingSinceNanos).toSeconds(), describe(failure));
    }
    if (deadline != null
        && (hasPassed(deadline, succeededNanos)
            || (failureSinceOutcome != null && sinceSuccess().compareTo(deadline) >= 0))) {
      return "background task %s is overdue: it has not succeeded for %s s%s"
          .formatted(
              label,
              sinceSuccess().toSeconds(),
              failureSinceOutcome == null ? "" : "; last error: " + describe(failureSinceOutcome));
    }
    return bug == null || hasPassed(REPORT_PERIOD, bugNanos)
        ? null
        : "background task %s failed with %s; see the node's log"
            .formatted(label, bug.getClass().getSimpleName());
  }

  private static String describe(Throwable cause) {
    return Objects.requireNonNullElse(cause.getMessage(), cause.getClass().getSimpleName());
  }

  /** Logs a new problem at WARN, a persistent one at ERROR, and the recovery at INFO. */
  synchronized void logProblem() {
    String problem = problem();
    if (problem == null && isReported) {
      log.atInfo().addKeyValue("task", label).log("background task recovered");
    } else if (problem != null && (!isReported || hasPassed(REPORT_PERIOD, reportedNanos))) {
      reportedNanos = tasks.nanoTime();
      log.atLevel(isReported ? Level.ERROR : Level.WARN)
          .setCause(isReported ? failure : null)
          .addKeyValue("problem", problem)
          .log("background task is unhealthy");
    }
    isReported = problem != null;
  }

  private boolean hasPassed(Duration time, long sinceNanos) {
    return since(sinceNanos).compareTo(time) >= 0;
  }

  private Duration since(long nanos) {
    return Duration.ofNanos(tasks.nanoTime() - nanos);
  }
}

package org.raftbroker.time;

import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The background tasks of one node, shared by a {@link Scheduler} and its forks. Thread-safe. */
public final class BackgroundTasks {
  private final LongSupplier nanoClock;
  private final List<BackgroundTask> all = new CopyOnWriteArrayList<>();
  private volatile boolean isClosed;

  // Guarded by this.
  private @Nullable BackgroundTask callbacks;

  public BackgroundTasks(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /**
   * Registers a node-level task. The task is reported as stuck unless it completes steps regularly.
   */
  public BackgroundTask register(String name) {
    return add(new BackgroundTask(name, name, this));
  }

  /**
   * Registers a per-shard task. The task is reported as stuck unless it completes steps regularly.
   */
  public BackgroundTask register(String name, int shard) {
    return add(new BackgroundTask(name, name + " of shard " + shard, this));
  }

  private BackgroundTask add(BackgroundTask task) {
    all.add(task);
    return task;
  }

  /** Reports an exception that escaped from a one-time callback of a scheduler. */
  synchronized void reportUncaught(Throwable thrown) {
    if (callbacks == null) {
      callbacks = register("callbacks").withTimeout(ChronoUnit.FOREVER.getDuration());
    }
    callbacks.reportBug(thrown);
  }

  public List<BackgroundTask> all() {
    return List.copyOf(all);
  }

  /** Returns a description of each task that is failing, stuck or overdue. */
  public List<String> problems() {
    return all.stream().flatMap(task -> Stream.ofNullable(task.problem())).toList();
  }

  /** Logs problems and recoveries. Must be called regularly, on a thread that never blocks. */
  public void logProblems() {
    all.forEach(BackgroundTask::logProblem);
  }

  /** Ignores failures from now on, because the node is shutting down. */
  public void close() {
    isClosed = true;
  }

  boolean isClosed() {
    return isClosed;
  }

  long nanoTime() {
    return nanoClock.getAsLong();
  }
}

package org.raftbroker.time;

import java.time.Duration;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;
import java.util.random.RandomGenerator;

/** Runs tasks on the test's thread when the test advances the time. */
public final class ManualScheduler implements Scheduler {
  private final Queue<Task> queue =
      new PriorityQueue<>(Comparator.comparingLong(Task::dueNanos).thenComparingLong(Task::order));
  private final Random random = new Random(1);
  private final BackgroundTasks tasks = new BackgroundTasks(this::nanoTime);
  private long nowNanos;
  private long scheduled;

  private record Task(long dueNanos, long order, Runnable action) {}

  public void advance(Duration by) {
    long endNanos = nowNanos + by.toNanos();
    while (!queue.isEmpty() && queue.element().dueNanos <= endNanos) {
      Task task = queue.remove();
      nowNanos = task.dueNanos;
      task.action.run();
    }
    nowNanos = endNanos;
  }

  @Override
  public long nanoTime() {
    return nowNanos;
  }

  @Override
  public RandomGenerator random() {
    return random;
  }

  @Override
  public void execute(Runnable action) {
    schedule(Duration.ZERO, action);
  }

  @Override
  public Timer schedule(Duration delay, Runnable action) {
    Task task = new Task(nowNanos + delay.toNanos(), ++scheduled, action);
    queue.add(task);
    return () -> queue.remove(task);
  }

  @Override
  public Scheduler fork(String name, int threads) {
    return this;
  }

  @Override
  public BackgroundTasks tasks() {
    return tasks;
  }

  @Override
  public void close() {
    queue.clear();
  }
}

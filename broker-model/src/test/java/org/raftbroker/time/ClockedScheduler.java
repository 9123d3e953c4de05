package org.raftbroker.time;

import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/** Runs tasks on real threads after real delays, but reports the time that a test sets. */
public record ClockedScheduler(Scheduler real, LongSupplier nanos) implements Scheduler {
  public ClockedScheduler(LongSupplier nanos) {
    this(SystemScheduler.create("test", 1), nanos);
  }

  @Override
  public long nanoTime() {
    return nanos.getAsLong();
  }

  @Override
  public RandomGenerator random() {
    return real.random();
  }

  @Override
  public void execute(Runnable task) {
    real.execute(task);
  }

  @Override
  public Timer schedule(Duration delay, Runnable task) {
    return real.schedule(delay, task);
  }

  @Override
  public Scheduler fork(String name, int threads) {
    return new ClockedScheduler(real.fork(name, threads), nanos);
  }

  @Override
  public void close() {
    real.close();
  }

  @Override
  public BackgroundTasks tasks() {
    return real.tasks();
  }
}

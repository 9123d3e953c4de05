package org.raftbroker.simulation;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.Scheduler;

/**
 * One incarnation of a process on a host. It can be paused or killed, together with all its
 * threads.
 */
final class SimulatedProcess {
  final String host;
  final Scheduler main = new Threads(1);

  private final World world;
  private final BackgroundTasks backgroundTasks = new BackgroundTasks(main::nanoTime);
  private final long originNanos;
  private long pausedUntilNanos;
  private boolean alive = true;
  private int tasks;

  SimulatedProcess(World world, String host) {
    this.world = world;
    this.host = host;
    this.originNanos = world.random.nextLong();
  }

  boolean isAlive() {
    return alive;
  }

  boolean isRunning() {
    return alive && world.nanos() >= pausedUntilNanos;
  }

  void kill() {
    alive = false;
  }

  /** Suspends all threads for the given duration, like a stop-the-world GC pause. */
  void pause(Duration duration) {
    pausedUntilNanos = Math.max(pausedUntilNanos, world.nanos() + duration.toNanos());
  }

  /** Returns the number of pending tasks and timers. */
  int tasks() {
    return tasks;
  }

  /** Interleaves tasks randomly, both across schedulers and across the threads of one scheduler. */
  private final class Threads implements Scheduler {
    private final int count;
    private final Deque<Task> ready = new ArrayDeque<>();
    private boolean closed;

    Threads(int count) {
      this.count = count;
    }

    @Override
    public long nanoTime() {
      return originNanos + world.nanos();
    }

    @Override
    public RandomGenerator random() {
      return world.random;
    }

    @Override
    public void execute(Runnable task) {
      enqueue(new Task(task));
    }

    @Override
    public Timer schedule(Duration delay, Runnable task) {
      Task timer = new Task(task);
      world.after(delay, () -> enqueue(timer));
      return timer;
    }

    private void enqueue(Task task) {
      if (count > 1 && world.chance(0.2)) {
        ready.addFirst(task);
      } else {
        ready.addLast(task);
      }
      if (ready.size() == 1) {
        world.after(world.between(0.01, 0.3), this::runReady);
      }
    }

    private void runReady() {
      if (alive && !isRunning()) {
        world.at(pausedUntilNanos + world.random.nextInt(1_000_000), this::runReady);
        return;
      }
      List<Task> due = List.copyOf(ready);
      ready.clear();
      for (Task task : due) {
        Runnable work = task.work;
        task.cancel();
        if (work != null && alive && !closed) {
          work.run();
        }
      }
    }

    @Override
    public BackgroundTasks tasks() {
      return backgroundTasks;
    }

    @Override
    public Scheduler fork(String name, int threads) {
      return new Threads(threads);
    }

    @Override
    public void close() {
      closed = true;
    }
  }

  private final class Task implements Scheduler.Timer {
    @Nullable Runnable work;

    Task(Runnable work) {
      this.work = work;
      tasks++;
    }

    @Override
    public void cancel() {
      tasks -= work == null ? 0 : 1;
      work = null;
    }
  }
}

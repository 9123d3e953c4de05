package org.raftbroker.server.transport;

import io.netty.util.concurrent.EventExecutor;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Shares the CPU time of one event loop among clients, by deficit round robin (Shreedhar and
 * Varghese, 1995). A client's tasks run immediately until it has used its quantum. Further tasks
 * wait for later rounds, and the loop polls its sockets between rounds. The loop never idles while
 * a task waits.
 *
 * <p>Confined to the event loop.
 */
public final class FairScheduler {
  /** Short compared to any timeout, and long compared to the overhead of a round. */
  static final long QUANTUM_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  private final Executor nextIteration;
  private final LongSupplier nanoTime;
  private final Map<Object, Account> accounts = new HashMap<>();
  private long spentInRoundNanos;
  private boolean isRoundScheduled;

  private static final class Account {
    final Set<Runnable> waiting = new LinkedHashSet<>();
    long balanceNanos = QUANTUM_NANOS;
  }

  public FairScheduler(EventExecutor loop) {
    // Unlike execute, schedule lets the loop poll its sockets first.
    this(
        round -> {
          var unused = loop.schedule(round, 0, TimeUnit.NANOSECONDS);
        },
        System::nanoTime);
  }

  FairScheduler(Executor nextIteration, LongSupplier nanoTime) {
    this.nextIteration = nextIteration;
    this.nanoTime = nanoTime;
  }

  /**
   * Runs a task now or in the client's next turn. A task that is already waiting keeps its place.
   */
  public void submit(Object client, Runnable task) {
    Account account = accounts.computeIfAbsent(client, key -> new Account());
    if (account.balanceNanos > 0 && account.waiting.isEmpty()) {
      run(account, task);
    } else {
      account.waiting.add(task);
      scheduleRound();
    }
  }

  /** Removes a task if it is waiting. */
  public void cancel(Object client, Runnable task) {
    Account account = accounts.get(client);
    if (account != null) {
      account.waiting.remove(task);
    }
  }

  private void run(Account account, Runnable task) {
    long start = nanoTime.getAsLong();
    try {
      task.run();
    } finally {
      long spent = nanoTime.getAsLong() - start;
      account.balanceNanos -= spent;
      spentInRoundNanos += spent;
      if (spentInRoundNanos >= QUANTUM_NANOS) {
        scheduleRound();
      }
    }
  }

  private void scheduleRound() {
    if (!isRoundScheduled) {
      isRoundScheduled = true;
      nextIteration.execute(this::runRound);
    }
  }

  private void runRound() {
    isRoundScheduled = false;
    spentInRoundNanos = 0;
    try {
      for (Account account : List.copyOf(accounts.values())) {
        account.balanceNanos = Math.min(QUANTUM_NANOS, account.balanceNanos + QUANTUM_NANOS);
        while (account.balanceNanos > 0 && !account.waiting.isEmpty()) {
          Runnable next = account.waiting.iterator().next();
          account.waiting.remove(next);
          run(account, next);
        }
      }
    } finally {
      accounts.values().removeIf(account -> account.balanceNanos > 0 && account.waiting.isEmpty());
      if (!accounts.isEmpty()) {
        scheduleRound();
      }
    }
  }
}

package org.raftbroker.server.transport;

import io.netty.util.concurrent.EventExecutor;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.ObjLongConsumer;

/**
 * Shares the CPU time of one event loop among clients, by deficit round robin (Shreedhar and
 * Varghese, 1995). A client's tasks run immediately until it has used its quantum. Further tasks
 * wait for later rounds, and the loop polls its sockets between rounds.
 *
 * <p>Useful work may occupy the loop completely. Expensive work that was {@linkplain #markWasted
 * wasted} may not, because Raft and the garbage collector need the same CPUs.
 *
 * <p>Confined to the event loop.
 */
public final class FairScheduler {
  /**
   * A client's time slice per round. It is short compared to any timeout, and long compared to the
   * overhead of a round.
   */
  static final long QUANTUM_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /**
   * The CPU time that a task may spend on wasted work, such as rejected requests, without penalty.
   * Ordinary errors take less time, so they never suspend a client.
   */
  private static final long FREE_WASTE_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  /**
   * Limits a client's wasted work to one twentieth of the event loop's time, averaged over {@link
   * #WASTE_WINDOW_NANOS}.
   */
  static final int WASTE_FRACTION = 20;

  static final long WASTE_WINDOW_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final ObjLongConsumer<Runnable> timer;
  private final LongSupplier nanoTime;
  private final Map<Object, Account> accounts = new HashMap<>();
  private long spentInRoundNanos;
  private boolean isRoundScheduled;
  private boolean isWasted;

  private static final class Account {
    final Set<Runnable> waiting = new LinkedHashSet<>();
    long balanceNanos = QUANTUM_NANOS;
    long wasteRepaidAtNanos;
    boolean isSuspended;

    Account(long now) {
      this.wasteRepaidAtNanos = now;
    }

    boolean mayRun() {
      return balanceNanos > 0 && !isSuspended;
    }

    boolean needsRound() {
      return !isSuspended && (balanceNanos <= 0 || !waiting.isEmpty());
    }
  }

  public FairScheduler(EventExecutor loop) {
    // Use schedule() rather than execute(), so that the event loop polls its sockets first.
    this(
        (task, nanos) -> {
          var _ = loop.schedule(task, nanos, TimeUnit.NANOSECONDS);
        },
        System::nanoTime);
  }

  FairScheduler(ObjLongConsumer<Runnable> timer, LongSupplier nanoTime) {
    this.timer = timer;
    this.nanoTime = nanoTime;
  }

  /**
   * Runs a task now or when the client is next scheduled. A task that is already queued keeps its
   * queue position.
   */
  public void submit(Object client, Runnable task) {
    Account account = accountOf(client);
    if (account.mayRun() && account.waiting.isEmpty()) {
      run(account, task);
    } else {
      account.waiting.add(task);
      scheduleRound();
    }
  }

  /**
   * Runs a task immediately. Its run time is still charged to the client, which delays the client's
   * later tasks.
   */
  public void runNow(Object client, Runnable task) {
    run(accountOf(client), task);
  }

  private Account accountOf(Object client) {
    return accounts.computeIfAbsent(client, key -> new Account(nanoTime.getAsLong()));
  }

  /** Removes a task from the queue, if it has not run yet. */
  public void cancel(Object client, Runnable task) {
    Account account = accounts.get(client);
    if (account != null) {
      account.waiting.remove(task);
    }
  }

  /** Reports that the running task, if any, did no useful work. */
  public void markWasted() {
    isWasted = true;
  }

  private void run(Account account, Runnable task) {
    isWasted = false;
    long start = nanoTime.getAsLong();
    try {
      task.run();
    } finally {
      long spent = nanoTime.getAsLong() - start;
      if (isWasted && spent > FREE_WASTE_NANOS) {
        chargeWaste(account, spent - FREE_WASTE_NANOS, start + spent);
      }
      isWasted = false; // do not charge the waste to an enclosing task's client
      account.balanceNanos -= spent;
      spentInRoundNanos += spent;
      if (spentInRoundNanos >= QUANTUM_NANOS) {
        scheduleRound();
      }
    }
  }

  private void chargeWaste(Account account, long wasted, long now) {
    // Cap the penalty, so that a single task that hits a GC pause does not suspend its client.
    long debt =
        Math.max(0, account.wasteRepaidAtNanos - now)
            + Math.min(wasted * WASTE_FRACTION, WASTE_WINDOW_NANOS);
    account.wasteRepaidAtNanos = now + debt;
    if (debt > WASTE_WINDOW_NANOS) {
      account.isSuspended = true;
      timer.accept(
          () -> {
            account.isSuspended = false;
            scheduleRound();
          },
          debt - WASTE_WINDOW_NANOS);
    }
  }

  private void scheduleRound() {
    if (!isRoundScheduled) {
      isRoundScheduled = true;
      timer.accept(this::runRound, 0);
    }
  }

  private void runRound() {
    isRoundScheduled = false;
    spentInRoundNanos = 0;
    try {
      for (Account account : List.copyOf(accounts.values())) {
        account.balanceNanos = Math.min(QUANTUM_NANOS, account.balanceNanos + QUANTUM_NANOS);
        while (account.mayRun() && !account.waiting.isEmpty()) {
          Runnable next = account.waiting.iterator().next();
          account.waiting.remove(next);
          run(account, next);
        }
      }
    } finally {
      long now = nanoTime.getAsLong();
      accounts
          .values()
          .removeIf(account ->
              account.mayRun()
                  && account.waiting.isEmpty()
                  && account.wasteRepaidAtNanos - now <= 0);
      if (accounts.values().stream().anyMatch(Account::needsRound)) {
        scheduleRound();
      }
    }
  }
}

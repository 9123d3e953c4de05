package org.raftbroker.time;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Limits concurrent work by weight, and admits waiting work round-robin by key, usually a tenant or
 * client. Work is admitted while any capacity is free, so heavy work cannot starve, and the limit
 * may be exceeded by the weight of one permit. Thread-safe and non-blocking.
 */
public final class FairLimiter {
  private final Executor executor;
  private final Threshold threshold;
  private final int maxWaitingPerKey;

  // Guarded by "this", as are the fields of accounts and permits.
  private final Map<String, Account> accounts = new HashMap<>();
  private final Set<Account> roundRobin = new LinkedHashSet<>();
  private long totalWeight;
  private long releases;

  private interface Threshold {
    boolean admits(long ownWeight, long totalWeight);
  }

  private static final class Account {
    final Set<Permit> waiting = new LinkedHashSet<>();
    long weight;
  }

  /** Creates a limit on the number of tasks, which start on the executor. */
  public FairLimiter(Executor executor, int tasks, int maxWaitingPerKey) {
    this(executor, (own, total) -> total < tasks, maxWaitingPerKey);
  }

  private FairLimiter(Executor executor, Threshold threshold, int maxWaitingPerKey) {
    this.executor = executor;
    this.threshold = threshold;
    this.maxWaitingPerKey = maxWaitingPerKey;
  }

  /** Returns a limiter that gives each key its own capacity. */
  public static FairLimiter perKey(long capacity) {
    return new FairLimiter(Runnable::run, (own, total) -> own < capacity, Integer.MAX_VALUE);
  }

  /**
   * Returns a limiter in which a key may hold as much as it leaves free, so that a key whose work
   * is stuck cannot block others (Choudhury and Hahne, Dynamic Queue Length Thresholds, 1998).
   */
  public static FairLimiter shared(long capacity) {
    return new FairLimiter(
        Runnable::run, (own, total) -> own < capacity - total, Integer.MAX_VALUE);
  }

  /** Returns a limiter like {@link #shared} that always admits a key that holds nothing. */
  public static FairLimiter sharedAboveOnePermit(long capacity) {
    return new FairLimiter(
        Runnable::run, (own, total) -> own == 0 || own < capacity - total, Integer.MAX_VALUE);
  }

  /** Returns a permit that is not acquired yet. */
  public Permit permit(String key, long weight) {
    return new Permit(key, Math.max(1, weight));
  }

  /**
   * Returns a permit that is held even above the limit, for work that already uses its resources.
   */
  public synchronized Permit force(String key, long weight) {
    Permit permit = permit(key, weight);
    var _ = permit.grant(accounts.computeIfAbsent(key, absent -> new Account()));
    return permit;
  }

  /** Returns the weight of all permits that are held. */
  public synchronized long weight() {
    return totalWeight;
  }

  /** Returns the weight of the permits that a key holds. */
  public synchronized long weight(String key) {
    Account account = accounts.get(key);
    return account == null ? 0 : account.weight;
  }

  /** Returns the number of permits that are waiting. */
  public synchronized int waiting() {
    return roundRobin.stream().mapToInt(account -> account.waiting.size()).sum();
  }

  /** Returns a counter that increases whenever capacity is released. */
  public synchronized long releases() {
    return releases;
  }

  /**
   * Works like {@link #compose}, but releases the permit as soon as the task returns its future.
   */
  public <T extends @Nullable Object> CompletableFuture<T> start(
      String key, Supplier<CompletableFuture<T>> task) {
    return supply(key, () -> new Started<>(task.get())).thenCompose(Started::result);
  }

  private record Started<T extends @Nullable Object>(CompletableFuture<T> result) {}

  /** Works like {@link #compose} for a synchronous task. */
  public <T extends @Nullable Object> CompletableFuture<T> supply(String key, Supplier<T> task) {
    return compose(key, () -> CompletableFuture.completedFuture(task.get()));
  }

  /**
   * Starts a task on the executor, and holds a permit until its future completes.
   *
   * @return the task's result; fails with {@link Reason#TOO_MANY_PENDING} if the key's queue is
   *     full
   */
  public <T extends @Nullable Object> CompletableFuture<T> compose(
      String key, Supplier<CompletableFuture<T>> task) {
    return compose(key, task, executor);
  }

  /** Works like {@link #compose}, but starts the task on this thread if it need not wait. */
  public <T extends @Nullable Object> CompletableFuture<T> composeInline(
      String key, Supplier<CompletableFuture<T>> task) {
    return compose(key, task, Runnable::run);
  }

  private <T extends @Nullable Object> CompletableFuture<T> compose(
      String key, Supplier<CompletableFuture<T>> task, Executor ifFree) {
    CompletableFuture<Permit> granted = new CompletableFuture<>();
    CompletableFuture<T> result = granted.thenCompose(permit -> task.get());
    var _ = result.whenComplete((value, failure) -> granted.join().release());
    try {
      execute(key, granted::complete, ifFree);
    } catch (BrokerException full) {
      return CompletableFuture.failedFuture(full);
    }
    // Return a copy, so that a caller's timeout cannot release the permit early.
    return result.copy();
  }

  /** Starts a task on the executor with a permit, which the task must release. */
  public void execute(String key, Consumer<Permit> task) {
    execute(key, task, executor);
  }

  private void execute(String key, Consumer<Permit> task, Executor ifFree) {
    Permit permit = permit(key, 1);
    Runnable start = () -> task.accept(permit);
    if (permit.acquire(start)) {
      ifFree.execute(start);
    }
  }

  /** Grants the waiting permits that fit, and returns their callbacks. */
  private List<Runnable> grantWaiting() {
    List<Runnable> callbacks = new ArrayList<>(0);
    for (Account next = nextAdmitted(); next != null; next = nextAdmitted()) {
      Permit permit = next.waiting.iterator().next();
      next.waiting.remove(permit);
      callbacks.add(permit.grant(next));
      roundRobin.remove(next);
      if (!next.waiting.isEmpty()) {
        roundRobin.add(next);
      }
    }
    return callbacks;
  }

  private @Nullable Account nextAdmitted() {
    for (Account account : roundRobin) {
      if (threshold.admits(account.weight, totalWeight)) {
        return account;
      }
    }
    return null;
  }

  /** A claim on part of the capacity. */
  public final class Permit {
    private final String key;
    private final long weight;
    private long held;
    private Runnable onGranted = () -> {};

    private Permit(String key, long weight) {
      this.key = key;
      this.weight = weight;
    }

    /**
     * Returns whether the work may start now. If not, the callback runs later, on any thread, and
     * must not block.
     *
     * @throws BrokerException {@link Reason#TOO_MANY_PENDING} if the key's queue is full
     */
    public boolean acquire(Runnable callback) {
      synchronized (FairLimiter.this) {
        Account account = accounts.computeIfAbsent(key, absent -> new Account());
        if (threshold.admits(account.weight, totalWeight)) {
          var _ = grant(account);
          return true;
        }
        if (account.waiting.size() >= maxWaitingPerKey) {
          throw new BrokerException(
              Reason.TOO_MANY_PENDING,
              "this node has reached its limit of %s queued requests of this type; retry later"
                  .formatted(maxWaitingPerKey));
        }
        onGranted = callback;
        account.waiting.add(this);
        roundRobin.add(account);
        return false;
      }
    }

    private Runnable grant(Account account) {
      held = weight;
      account.weight += weight;
      totalWeight += weight;
      Runnable callback = onGranted;
      onGranted = () -> {}; // the callback may retain a request
      return callback;
    }

    /** Releases the permit or stops waiting for it. Idempotent. */
    public void release() {
      release(weight);
    }

    /** Releases up to the given part of the permit's weight. */
    public void release(long part) {
      List<Runnable> callbacks;
      synchronized (FairLimiter.this) {
        Account account = accounts.get(key);
        if (account == null) {
          return;
        }
        if (held == 0 && account.waiting.remove(this) && account.waiting.isEmpty()) {
          roundRobin.remove(account);
        }
        long freed = Math.min(part, held);
        held -= freed;
        account.weight -= freed;
        totalWeight -= freed;
        releases += Long.signum(freed);
        if (account.weight == 0 && account.waiting.isEmpty()) {
          accounts.remove(key);
        }
        callbacks = grantWaiting();
      }
      callbacks.forEach(executor::execute);
    }
  }
}

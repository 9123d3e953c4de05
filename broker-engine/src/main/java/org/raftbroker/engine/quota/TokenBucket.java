package org.raftbroker.engine.quota;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A token bucket that holds one second's worth of tokens. New tokens are divided among the waiting
 * {@link Sender}s (generalized processor sharing; Parekh and Gallager, 1993). A large request thus
 * saves up for its cost while small requests pass it. Not thread-safe.
 *
 * @param <T> a waiting request
 */
final class TokenBucket<T> {
  private static final double NANOS_PER_SECOND = 1e9;

  private final Map<String, Map<Object, Flow>> flowsByClient = new LinkedHashMap<>();
  private LongSupplier perSecond = () -> 0;
  private double tokens = Double.POSITIVE_INFINITY;
  private long refilledNanos;

  /** Sets the rate, where 0 means no limit, and adds the tokens that have accrued. */
  void refill(LongSupplier rate, long nowNanos) {
    perSecond = rate;
    double capacity = (double) rate.getAsLong();
    tokens =
        capacity == 0
            ? Double.POSITIVE_INFINITY
            : Math.min(capacity, tokens + (nowNanos - refilledNanos) / NANOS_PER_SECOND * capacity);
    refilledNanos = nowNanos;
  }

  /** Returns whether a request can pass now without overtaking a waiting request. */
  boolean has(long amount) {
    return !hasWaiting() && tokens >= amount;
  }

  void take(long amount) {
    tokens -= (double) amount;
  }

  /** Returns the minimum wait of a sender's next request. Other senders can prolong the wait. */
  double waitSeconds(Sender sender, long amount) {
    Flow flow = flowOf(sender);
    double missing = amount + (flow == null ? 0 : flow.owed - flow.credit) - tokens;
    return missing <= 0 ? 0 : missing / perSecond.getAsLong();
  }

  void enqueue(Sender sender, T request, long amount) {
    Flow flow =
        flowsByClient
            .computeIfAbsent(sender.client(), client -> new LinkedHashMap<>())
            .computeIfAbsent(sender.flow(), absent -> new Flow());
    flow.amounts.put(request, amount);
    flow.owed += amount;
  }

  /** Removes a request if it still waits. Its savings go to the sender's next request. */
  void cancel(Sender sender, T request) {
    Flow flow = flowOf(sender);
    if (flow != null) {
      flow.owed -= flow.amounts.getOrDefault(request, 0L);
      flow.amounts.remove(request);
    }
  }

  /** Divides the tokens among the waiting senders, and reports each request that is fully paid. */
  void distribute(long nowNanos, Consumer<T> onPaid) {
    refill(perSecond, nowNanos);
    // Only a flow that ends leaves tokens for another round.
    while (tokens > 0 && hasWaiting()) {
      double perClient = tokens / flowsByClient.size();
      tokens = 0;
      for (Map<Object, Flow> flows : flowsByClient.values()) {
        for (Flow flow : flows.values()) {
          tokens += flow.pay(perClient / flows.size(), onPaid);
        }
        flows.values().removeIf(flow -> flow.amounts.isEmpty());
      }
      flowsByClient.values().removeIf(Map::isEmpty);
    }
  }

  boolean hasWaiting() {
    return !flowsByClient.isEmpty();
  }

  boolean hasWaiting(String client) {
    return flowsByClient.containsKey(client);
  }

  /** Returns whether the bucket behaves like a new bucket. */
  boolean isIdle(long nowNanos) {
    return !hasWaiting() && nowNanos - refilledNanos > NANOS_PER_SECOND;
  }

  private @Nullable Flow flowOf(Sender sender) {
    return flowsByClient.getOrDefault(sender.client(), Map.of()).get(sender.flow());
  }

  /** One sender's waiting requests, in arrival order. */
  private final class Flow {
    final Map<T, Long> amounts = new LinkedHashMap<>();
    long owed;
    double credit;

    /** Adds to the credit, and returns what is left of it after the last request. */
    double pay(double share, Consumer<T> onPaid) {
      credit += share;
      for (var waiting = amounts.entrySet().iterator(); waiting.hasNext(); waiting.remove()) {
        Map.Entry<T, Long> next = waiting.next();
        long amount = next.getValue();
        if (credit < amount) {
          return 0;
        }
        credit -= (double) amount;
        owed -= amount;
        onPaid.accept(next.getKey());
      }
      return credit;
    }
  }
}

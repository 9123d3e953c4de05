package org.raftbroker.server.transport;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.time.Scheduler;

/**
 * Applies backpressure to fetches and subscriptions whose responses are not being read. Such
 * responses are held in this node's memory by HTTP/2 flow control.
 *
 * <p>The more memory a client and its connection already hold, the more of the budget must be free
 * for their next reservation to succeed (dynamic thresholds; Choudhury and Hahne, 1998). One
 * connection thus gets up to a third of the budget and one client up to half, which leaves the rest
 * to clients that do read. If a client's stalled calls keep its other calls waiting, the call that
 * has been stalled the longest is reset.
 *
 * <p>Thread-safe. Callbacks run on an event loop and must not block.
 */
public final class ResponseBudget {
  /** The unread bytes allowed per call without a reservation. */
  static final int UNRESERVED_BYTES = 4 << 10;

  /**
   * The memory that must be free before a call may grow its reservation, so that stalled streams
   * cannot exhaust the budget.
   */
  private static final long GROWTH_MARGIN_BYTES = 4 << 20;

  /**
   * The extra bytes added when a reservation grows, so that sending a small message rarely requires
   * the lock.
   */
  private static final long GROWTH_BYTES = 8 << 10;

  /**
   * The polling interval for responses that are waiting for memory. It is short, because a client
   * can read, and thus free, megabytes within one interval.
   */
  private static final Duration POLL_INTERVAL = Duration.ofMillis(10);

  /** How long a client may read nothing before its connection is considered stalled. */
  private static final long STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);

  /** How long a call waits for memory before stalled calls are reset for it. */
  private static final long STARVATION_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** How long a call must have been unread before it may be reset. */
  private static final long RESET_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** Applies instead to a call whose client may be unable to resume it. */
  private static final long LATE_RESET_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(30);

  /** How long a stalled client is reported as a problem. Covers several scrapes. */
  private static final long PROBLEM_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final long maxBytes;
  private final Scheduler timer;

  // These fields, and those of flows and reservations, are guarded by this.
  private final Map<String, Long> bytesByClient = new HashMap<>();
  private final Map<Reservation, Waiter> waiters = new LinkedHashMap<>();
  private long bytes;
  private boolean isPollScheduled;
  // The reservations that hold memory, least recently read first.
  private final Set<Reservation> holders = new LinkedHashSet<>();
  private @Nullable String lastStalledClient;
  private long lastStalledNanos;

  /** Tracks one client's unread responses on one connection. */
  static final class Flow {
    private final String client;
    private long bytes;
    private volatile @Nullable Reservation lastBlockedFetch;
    private long lastReadNanos = Long.MIN_VALUE;
    private @Nullable Flow notResumable;

    Flow(String client) {
      this.client = client;
    }
  }

  private record Waiter(
      long bytes,
      long sinceNanos,
      Runnable onGranted,
      @Nullable Consumer<BrokerException> onStalled) {}

  ResponseBudget(long maxBytes, Scheduler timer) {
    this.maxBytes = maxBytes;
    this.timer = timer;
  }

  /**
   * Returns a description that names the client whose stalled calls recently delayed others, or
   * null.
   */
  public synchronized @Nullable String problem() {
    return lastStalledClient == null || timer.nanoTime() - lastStalledNanos > PROBLEM_NANOS
        ? null
        : "%s has stopped reading responses, which delays other calls; check the application"
            .formatted(lastStalledClient);
  }

  /** Returns how many bytes are reserved for unread responses. */
  public synchronized long bytes() {
    return bytes;
  }

  Reservation open(Flow flow, Consumer<BrokerException> reset) {
    return new Reservation(flow, reset);
  }

  private void poll() {
    List<Runnable> callbacks = new ArrayList<>();
    synchronized (this) {
      long now = timer.nanoTime();
      for (var entries = waiters.entrySet().iterator(); entries.hasNext(); ) {
        var entry = entries.next();
        Reservation reservation = entry.getKey();
        Waiter waiter = entry.getValue();
        Consumer<BrokerException> onStalled = waiter.onStalled;
        if (reservation.tryGrowTo(waiter.bytes)) {
          callbacks.add(waiter.onGranted);
          entries.remove();
        } else if (onStalled != null
            && now - Math.max(waiter.sinceNanos, reservation.flow.lastReadNanos)
                > STALL_TIMEOUT_NANOS) {
          BrokerException error = slowConsumer(reservation.flow, waiter);
          callbacks.add(() -> onStalled.accept(error));
          entries.remove();
        }
      }
      resetStalled(now);
      isPollScheduled = false;
      schedulePoll();
    }
    callbacks.forEach(Runnable::run);
  }

  /** Resets at most one call, whose memory is free by the next poll. */
  private void resetStalled(long now) {
    Set<String> starved = new HashSet<>();
    waiters.forEach((reservation, waiter) -> {
      if (reservation.reserved == 0 && now - waiter.sinceNanos > STARVATION_NANOS) {
        starved.add(reservation.flow.client);
      }
    });
    // A client that holds nothing is starved by the other clients.
    boolean isExhausted = !bytesByClient.keySet().containsAll(starved);
    for (Reservation holder : holders) {
      if (now - holder.lastReadNanos <= RESET_TIMEOUT_NANOS || starved.isEmpty()) {
        return;
      }
      if (isExhausted || starved.contains(holder.flow.client)) {
        lastStalledClient = holder.flow.client;
        lastStalledNanos = now;
        if (now - holder.lastReadNanos > holder.resetTimeoutNanos) {
          holders.remove(holder);
          holder.reset.accept(notRead(holder, now));
          return;
        }
      }
    }
  }

  private static BrokerException notRead(Reservation stalled, long now) {
    return new BrokerException(
        Reason.OVERLOADED,
        "%s bytes of responses were not read for %s s, and other calls need the memory; resume after the last message received"
            .formatted(
                stalled.reserved, TimeUnit.NANOSECONDS.toSeconds(now - stalled.lastReadNanos)));
  }

  private void schedulePoll() {
    if (!isPollScheduled && !waiters.isEmpty()) {
      isPollScheduled = true;
      timer.schedule(POLL_INTERVAL, this::poll);
    }
  }

  private BrokerException slowConsumer(Flow flow, Waiter waiter) {
    return new BrokerException(
        Reason.SLOW_CONSUMER,
        String.format(
            "the response needs %s bytes, but %s has not read %s bytes of earlier"
                + " responses, and this node buffers at most %s for all clients (a quarter of"
                + " its heap); read the earlier responses, or request less at a time",
            waiter.bytes, flow.client, bytesByClient.getOrDefault(flow.client, 0L), maxBytes));
  }

  /** The memory reserved for the unread responses of one call. */
  public final class Reservation {
    private Flow flow;
    private final Consumer<BrokerException> reset;
    private long resetTimeoutNanos = RESET_TIMEOUT_NANOS;
    private volatile long reserved;
    private long lastReadNanos;
    private boolean closed;

    private Reservation(Flow flow, Consumer<BrokerException> reset) {
      this.reset = reset;
      this.flow = flow;
    }

    /**
     * Lets the call stall for longer before it is reset. A client's calls of this kind count as a
     * separate client, so that they cannot block its other calls meanwhile. Must be called before
     * memory is reserved.
     */
    public void markNotResumable() {
      synchronized (ResponseBudget.this) {
        if (flow.notResumable == null) {
          flow.notResumable = new Flow(flow.client + " (plain subscriptions)");
        }
        flow = flow.notResumable;
        resetTimeoutNanos = LATE_RESET_TIMEOUT_NANOS;
      }
    }

    /** Returns how many unread bytes the reservation covers. */
    long capacity() {
      return UNRESERVED_BYTES + reserved;
    }

    /** Tries to grow the reservation to at least {@code capacity} bytes. */
    public boolean tryGrowTo(long capacity) {
      if (capacity <= capacity()) {
        return true;
      }
      synchronized (ResponseBudget.this) {
        if (closed) {
          return true; // the response will be discarded
        }
        long more = capacity - capacity() + (reserved > 0 ? GROWTH_BYTES : 0);
        long margin = reserved > 0 ? GROWTH_MARGIN_BYTES : 0;
        long ofClient = bytesByClient.getOrDefault(flow.client, 0L);
        // Let a client that holds no memory exceed the budget, so that it is served even if several
        // other clients have stalled.
        boolean fits =
            ofClient == 0
                ? bytes < maxBytes + maxBytes / 2
                : more + margin + flow.bytes + ofClient <= maxBytes - bytes;
        if (fits) {
          resize(reserved + more);
        }
        return fits;
      }
    }

    /** Waits until {@link #tryGrowTo} succeeds. Without {@code onStalled}, there is no timeout. */
    public void await(
        long capacity, Runnable onGranted, @Nullable Consumer<BrokerException> onStalled) {
      synchronized (ResponseBudget.this) {
        waiters.put(this, new Waiter(capacity, timer.nanoTime(), onGranted, onStalled));
        if (onStalled != null) {
          flow.lastBlockedFetch = this;
        }
        schedulePoll();
      }
    }

    /**
     * Returns the response size of an earlier fetch that is waiting for memory on this connection.
     * Returns 0 if there is no such fetch, or if this call already has memory reserved.
     */
    public long bytesBlockedOnConnection() {
      if (reserved > 0 || flow.lastBlockedFetch == null) {
        return 0;
      }
      synchronized (ResponseBudget.this) {
        Waiter earlier = waiters.get(flow.lastBlockedFetch);
        return earlier == null ? 0 : earlier.bytes;
      }
    }

    /**
     * Returns an error that explains why the call is waiting for memory, or null if the call is not
     * waiting.
     */
    public @Nullable BrokerException waitReason() {
      synchronized (ResponseBudget.this) {
        Waiter waiter = waiters.get(this);
        return waiter == null ? null : slowConsumer(flow, waiter);
      }
    }

    /** Shrinks the reservation to at most {@code capacity} bytes. */
    void shrinkTo(long capacity) {
      long kept = Math.max(0, capacity - UNRESERVED_BYTES);
      if (kept < reserved) {
        synchronized (ResponseBudget.this) {
          resize(kept);
          flow.lastReadNanos = timer.nanoTime();
        }
      }
    }

    void close() {
      synchronized (ResponseBudget.this) {
        closed = true;
        waiters.remove(this);
        shrinkTo(0);
      }
    }

    private void resize(long size) {
      long more = size - reserved;
      if (more < 0) {
        holders.remove(this);
      }
      if (size > 0 && holders.add(this)) {
        lastReadNanos = timer.nanoTime();
      }
      reserved = size;
      bytes += more;
      flow.bytes += more;
      bytesByClient.merge(flow.client, more, Long::sum);
      bytesByClient.remove(flow.client, 0L);
    }
  }
}

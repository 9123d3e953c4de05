package org.raftbroker.engine.quota;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.raftbroker.engine.quota.Charge.Unit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.time.Scheduler;

/**
 * Delays publishes to the rate limits of clients and tenants on this node. Each limit has a {@link
 * TokenBucket} per unit, and a request passes when it has paid all of its charges. Thread-safe and
 * non-blocking.
 */
public final class Pacer {
  /** The longest wait that a unary call may begin. Envoy ends a silent call after twice as long. */
  public static final Duration MAX_WAIT = Duration.ofSeconds(30);

  /** How often waiting requests receive tokens. */
  private static final Duration TICK = Duration.ofMillis(10);

  private static final Duration EVICTION_PERIOD = Duration.ofSeconds(10);

  private final Scheduler scheduler;

  // Guarded by this, as are the buckets and tickets.
  private final Map<Key, TokenBucket<Ticket>> buckets = new HashMap<>();
  private final Set<TokenBucket<Ticket>> contended = new LinkedHashSet<>();
  private long evictedNanos;

  private record Key(Charge.Scope scope, String owner, Unit unit) {}

  /** The part of a charge that one bucket collects. */
  private record Claim(Charge charge, Unit unit, TokenBucket<Ticket> bucket) {
    long amount() {
      return charge.amount(unit);
    }

    double waitSeconds(Sender sender) {
      return bucket.waitSeconds(sender, amount());
    }
  }

  public Pacer(Scheduler scheduler) {
    this.scheduler = scheduler;
    this.evictedNanos = scheduler.nanoTime();
  }

  /** Pays all charges and returns true if the request need not wait. Otherwise, pays nothing. */
  public synchronized boolean tryPay(List<Charge> charges) {
    List<Claim> claims = claims(charges);
    for (Claim claim : claims) {
      if (!claim.bucket.has(claim.amount())) {
        return false;
      }
    }
    claims.forEach(claim -> claim.bucket.take(claim.amount()));
    return true;
  }

  /**
   * Queues a request that has at least one charge.
   *
   * @param onPaid runs on the scheduler, and must not block
   */
  public synchronized Ticket enqueue(Sender sender, List<Charge> charges, Runnable onPaid) {
    if (contended.isEmpty()) {
      scheduler.schedule(TICK, this::tick);
    }
    Ticket ticket = new Ticket(sender, claims(charges), onPaid);
    for (Claim claim : ticket.claims) {
      claim.bucket.enqueue(sender, ticket, claim.amount());
      contended.add(claim.bucket);
    }
    return ticket;
  }

  /**
   * Rejects a request that cannot be paid in time. Such requests would use up the tokens and then
   * time out, so that nothing passes.
   *
   * @throws BrokerException {@link Reason#BATCH_INVALID} or {@link Reason#BODY_TOO_LARGE} if the
   *     request alone needs more than the timeout and more than {@link #MAX_WAIT}; otherwise {@link
   *     Reason#RATE_LIMITED}
   */
  public synchronized void requirePayable(Sender sender, List<Charge> charges, Duration timeout) {
    long maxSeconds = Math.max(timeout.toSeconds(), MAX_WAIT.toSeconds());
    for (Claim claim : claims(charges)) {
      if (claim.charge.seconds(claim.unit) > maxSeconds) {
        throw new BrokerException(
            claim.charge.messages() > 1 ? Reason.BATCH_INVALID : Reason.BODY_TOO_LARGE,
            "%s; send at most %s at a time, or use a publish stream that can wait longer"
                .formatted(
                    claim.charge.describe(claim.unit),
                    claim.charge.perSecond(claim.unit) * maxSeconds));
      }
    }
    if (slowest(sender, charges).waitSeconds(sender)
        > timeout.toSeconds() + timeout.toMillisPart() / 1e3) {
      throw rejection(sender, charges);
    }
  }

  /** Returns the error for a request that cannot wait any longer. */
  public synchronized BrokerException rejection(Sender sender, List<Charge> charges) {
    Claim slowest = slowest(sender, charges);
    return new BrokerException(
        Reason.RATE_LIMITED,
        slowest.charge.describe(slowest.unit)
            + "; it had no effect; send less at a time, or use a longer deadline");
  }

  /** Returns whether a request of the client is waiting. */
  public synchronized boolean isDelaying(String client) {
    return contended.stream().anyMatch(bucket -> bucket.hasWaiting(client));
  }

  synchronized int bucketCount() {
    return buckets.size();
  }

  private Claim slowest(Sender sender, List<Charge> charges) {
    return Collections.max(
        claims(charges), Comparator.comparingDouble(claim -> claim.waitSeconds(sender)));
  }

  private List<Claim> claims(List<Charge> charges) {
    long now = scheduler.nanoTime();
    if (now - evictedNanos > EVICTION_PERIOD.toNanos()) {
      evictedNanos = now;
      buckets.values().removeIf(bucket -> bucket.isIdle(now));
    }
    List<Claim> claims = new ArrayList<>();
    for (Charge charge : charges) {
      for (Unit unit : Unit.values()) {
        var bucket =
            buckets.computeIfAbsent(
                new Key(charge.scope(), charge.owner(), unit), key -> new TokenBucket<>());
        bucket.refill(() -> charge.perSecond(unit), now);
        claims.add(new Claim(charge, unit, bucket));
      }
    }
    return claims;
  }

  private void tick() {
    List<Runnable> callbacks = new ArrayList<>();
    synchronized (this) {
      for (TokenBucket<Ticket> bucket : contended) {
        bucket.distribute(
            scheduler.nanoTime(),
            ticket -> {
              if (++ticket.paidClaims == ticket.claims.size()) {
                callbacks.add(ticket.onPaid);
              }
            });
      }
      contended.removeIf(bucket -> !bucket.hasWaiting());
      if (!contended.isEmpty()) {
        scheduler.schedule(TICK, this::tick);
      }
    }
    callbacks.forEach(Runnable::run);
  }

  /** A waiting request. */
  public final class Ticket {
    private final Sender sender;
    private final List<Claim> claims;
    private final Runnable onPaid;
    private int paidClaims;

    private Ticket(Sender sender, List<Claim> claims, Runnable onPaid) {
      this.sender = sender;
      this.claims = claims;
      this.onPaid = onPaid;
    }

    /** Stops waiting. The callback still runs if the request has just been paid. Idempotent. */
    public void cancel() {
      synchronized (Pacer.this) {
        claims.forEach(claim -> claim.bucket.cancel(sender, this));
      }
    }
  }
}

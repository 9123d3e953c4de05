package org.raftbroker.server.access;

import com.google.common.base.Ticker;
import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.nimbusds.jwt.SignedJWT;
import java.text.ParseException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.raftbroker.config.Address;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/**
 * Verifies JSON Web Tokens on dedicated threads and caches valid tokens. Thread-safe and
 * non-blocking.
 */
public final class Tokens {
  private static final int THREADS = 2;
  private static final int MAX_WAITING = 512;
  static final int MAX_WAITING_PER_ADDRESS = 64;
  private static final int MAX_REMEMBERED_BYTES = 4 << 20;

  /**
   * How long a verified token is cached. It is then verified again, because the issuer may have
   * withdrawn the signing key.
   */
  private static final Duration CACHE_TTL = Duration.ofMinutes(5);

  private final Map<String, Issuer> issuers = new HashMap<>();
  private final ThreadPoolExecutor threads =
      new ThreadPoolExecutor(
          THREADS,
          THREADS,
          10,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          task -> new Thread(task, "tokens"));
  private final Cache<String, Principal> valid;

  // Verifications in progress. Kept separate from the cache, so that forged tokens cannot evict
  // valid tokens. Guarded by this.
  private final Map<String, CompletableFuture<Principal>> pending = new HashMap<>();
  private final Multiset<String> pendingAddresses = HashMultiset.create();

  public Tokens(List<IssuerConfig> configs, InstantSource clock) {
    for (IssuerConfig config : configs) {
      issuers.put(config.issuer(), new Issuer(config, clock));
    }
    threads.allowCoreThreadTimeOut(true);
    valid =
        CacheBuilder.newBuilder()
            .maximumWeight(MAX_REMEMBERED_BYTES)
            .<String, Principal>weigher((token, principal) -> token.length())
            .expireAfterWrite(CACHE_TTL)
            .ticker(
                new Ticker() {
                  @Override
                  public long read() {
                    return TimeUnit.MILLISECONDS.toNanos(clock.millis());
                  }
                })
            .build();
  }

  /** Returns the token's principal, which may have expired since it was verified. */
  CompletableFuture<Principal> principal(String token, String address) {
    Principal cached = valid.getIfPresent(token);
    return cached != null
        ? CompletableFuture.completedFuture(cached)
        : enqueue(token, Address.networkOf(address));
  }

  /**
   * Returns a supplier that reports whether a verified token has become invalid. The supplier must
   * be polled: each call starts a new verification if one is due, and returns the previous
   * verification's result.
   */
  BooleanSupplier withdrawal(String token) {
    AtomicBoolean isWithdrawn = new AtomicBoolean();
    return () -> {
      var _ =
          principal(token, "open streams")
              .whenComplete((principal, failure) -> {
                if (failure != null
                    && BrokerException.reasonOf(failure) == Reason.CREDENTIAL_INVALID) {
                  isWithdrawn.set(true);
                }
              });
      return isWithdrawn.get();
    };
  }

  private synchronized CompletableFuture<Principal> enqueue(String token, String address) {
    CompletableFuture<Principal> running = pending.get(token);
    if (running != null) {
      return running;
    }
    if (pending.size() >= MAX_WAITING
        || pendingAddresses.count(address) >= MAX_WAITING_PER_ADDRESS) {
      return CompletableFuture.failedFuture(
          new BrokerException(
                  Reason.ACCESS_UNAVAILABLE,
                  "too many new tokens are waiting for verification on this node; retry later")
              .wrapped());
    }
    CompletableFuture<Principal> verified =
        CompletableFuture.supplyAsync(
            () -> {
              try {
                Principal principal = verify(token);
                valid.put(token, principal);
                return principal;
              } finally {
                dequeue(token, address);
              }
            },
            threads);
    pending.put(token, verified);
    pendingAddresses.add(address);
    return verified;
  }

  private synchronized void dequeue(String token, String address) {
    pending.remove(token);
    pendingAddresses.remove(address);
  }

  private Principal verify(String text) {
    SignedJWT token;
    String name;
    try {
      token = SignedJWT.parse(text);
      name = Objects.requireNonNullElse(token.getJWTClaimsSet().getIssuer(), "");
    } catch (ParseException | RuntimeException e) { // the parser throws both for bad input
      throw new BrokerException(
          Reason.CREDENTIAL_INVALID,
          "the token is neither an API key nor a signed JWT; create a key with \"brokerctl keys create\"");
    }
    Issuer issuer = issuers.get(name);
    if (issuer == null) {
      throw new BrokerException(
          Reason.CREDENTIAL_INVALID,
          "the token's issuer "
              + Subject.shown(name)
              + " is not trusted; add it to security.issuers");
    }
    return issuer.verify(token);
  }
}

package org.raftbroker.server.access;

import com.google.common.cache.CacheBuilder;
import com.nimbusds.jwt.SignedJWT;
import java.text.ParseException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/**
 * Verifies JSON Web Tokens on its own threads, and remembers the valid ones. Any thread; nothing
 * blocks.
 */
public final class Tokens {
  private static final int THREADS = 2;
  private static final int MAX_WAITING = 512;
  private static final int MAX_REMEMBERED_BYTES = 4 << 20;

  /** A token is verified again after this time, because its issuer may have withdrawn the key. */
  private static final Duration MEMORY = Duration.ofMinutes(5);

  private final Map<String, Issuer> issuers = new HashMap<>();
  private final ThreadPoolExecutor threads =
      new ThreadPoolExecutor(
          THREADS,
          THREADS,
          10,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(MAX_WAITING),
          task -> new Thread(task, "tokens"));
  private final ConcurrentMap<String, CompletableFuture<Principal>> known =
      CacheBuilder.newBuilder()
          .maximumWeight(MAX_REMEMBERED_BYTES)
          .<String, CompletableFuture<Principal>>weigher((token, principal) -> token.length())
          .expireAfterWrite(MEMORY)
          .build()
          .asMap();

  public Tokens(List<IssuerConfig> configs, InstantSource clock) {
    for (IssuerConfig config : configs) {
      issuers.put(config.issuer(), new Issuer(config, clock));
    }
    threads.allowCoreThreadTimeOut(true);
  }

  /** Returns the token's principal, which may have expired since it was verified. */
  CompletableFuture<Principal> principal(String token) {
    CompletableFuture<Principal> remembered = known.get(token);
    if (remembered != null) {
      return remembered;
    }
    try {
      CompletableFuture<Principal> verified =
          CompletableFuture.supplyAsync(() -> verify(token), threads);
      known.put(token, verified);
      return verified.whenComplete(
          (principal, refusal) -> {
            if (refusal != null) {
              known.remove(token, verified);
            }
          });
    } catch (RejectedExecutionException e) {
      throw new BrokerException(
          Reason.ACCESS_UNAVAILABLE,
          "too many new tokens wait for their check at this node; retry later");
    }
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

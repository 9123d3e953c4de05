package org.raftbroker.server.access;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.time.InstantSource;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.engine.quota.RateLimit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.tls.PeerIdentity;

/** Authenticates callers. Thread-safe and non-blocking. Errors are {@link BrokerException}s. */
public final class Access {
  private static final String SCHEME = "Bearer ";
  private static final String KEY_PREFIX = "rbk_";

  final CurrentPolicy policy;
  final InstantSource clock;
  final Set<Runnable> streamChecks = ConcurrentHashMap.newKeySet();

  final boolean isSecured;
  private final Tokens tokens;
  private final AuditLog audit = new AuditLog();

  /** Creates a node's access control. If the node is not secured, all callers have full access. */
  public Access(boolean isSecured, CurrentPolicy policy, Tokens tokens, InstantSource clock) {
    this.isSecured = isSecured;
    this.policy = policy;
    this.tokens = tokens;
    this.clock = clock;

    policy.watch(this::checkStreams);
  }

  public AuditLog audit() {
    return audit;
  }

  /**
   * Authenticates a call. A token takes precedence over a certificate. The future completes
   * immediately, except for an uncached JWT.
   *
   * @param authorization the authorization header, or null if absent
   * @param holder the identity in the verified certificate, or null if there is none
   * @param address the client's IP address
   */
  public CompletableFuture<Caller> authenticate(
      @Nullable String authorization, @Nullable PeerIdentity holder, String address) {
    boolean wasConfirmed =
        policy.isConfirmed(); // before the lookup, which could find a revoked key
    return identify(authorization, holder, address)
        .thenApply(caller -> {
          if (!caller.principal().isUnrestricted()) {
            requirePolicy(wasConfirmed);
          }
          return caller;
        });
  }

  /**
   * Authenticates a metrics scrape. It needs no quorum to confirm the policy, because the metrics
   * report the loss of quorum. A recently revoked key can therefore read them until the node has
   * caught up.
   */
  public CompletableFuture<Caller> authenticateScrape(
      @Nullable String authorization, String address) {
    return identify(authorization, null, address);
  }

  private CompletableFuture<Caller> identify(
      @Nullable String authorization, @Nullable PeerIdentity holder, String address) {
    if (!isSecured) {
      return CompletableFuture.completedFuture(caller(Principal.ANYONE, address));
    }
    try {
      if (authorization == null) {
        return CompletableFuture.completedFuture(caller(principal(holder), address));
      }
      if (!authorization.regionMatches(true, 0, SCHEME, 0, SCHEME.length())) {
        throw missing();
      }
      String token = authorization.substring(SCHEME.length());
      return token.startsWith(KEY_PREFIX)
          ? CompletableFuture.completedFuture(caller(ownerOf(token), address))
          : tokens
              .principal(token, address)
              .thenApply(principal -> caller(principal, address, tokens.withdrawal(token)));
    } catch (BrokerException rejection) {
      return CompletableFuture.failedFuture(rejection.wrapped());
    }
  }

  /**
   * Returns the principal for a certificate identity. Nodes have full access, because anyone with a
   * node's key could write any permission to the Raft log anyway.
   */
  private static Principal principal(@Nullable PeerIdentity holder) {
    if (holder == null) {
      throw missing();
    }
    long expires = holder.expires().toEpochMilli();
    return switch (holder.kind()) {
      case NODE -> Principal.unrestricted(Principal.NODE + holder.name(), expires);
      case CLIENT -> Principal.named(List.of(Principal.CERTIFICATE + holder.name()), expires);
      case PROXY -> throw missing();
    };
  }

  /**
   * Looks up the owner of an API key by the key's hash. Keys have 256 random bits, so a fast hash
   * is sufficient and the lookup leaks no useful information.
   */
  private Principal ownerOf(String key) {
    boolean wasConfirmed = policy.isConfirmed();
    Principal owner =
        policy
            .get()
            .ownerOf(
                ByteString.copyFrom(
                    Hashing.sha256().hashString(key, StandardCharsets.US_ASCII).asBytes()));
    if (owner == null) {
      requirePolicy(wasConfirmed);
      throw new BrokerException(
          Reason.CREDENTIAL_INVALID,
          "the API key is unknown or revoked; create one with \"brokerctl keys create\"");
    }
    return owner;
  }

  private Caller caller(Principal principal, String address) {
    return caller(principal, address, () -> false);
  }

  private Caller caller(Principal principal, String address, BooleanSupplier isWithdrawn) {
    Caller caller = new Caller(principal, address, isWithdrawn, () -> RateLimit.NONE, this);
    caller.requireUnexpired(Reason.CREDENTIAL_INVALID);
    return caller;
  }

  private void requirePolicy(boolean isConfirmed) {
    if (policy.isUnreadable()) {
      throw new BrokerException(Reason.ACCESS_UNAVAILABLE, CurrentPolicy.UNREADABLE);
    }
    if (!isConfirmed) {
      throw CurrentPolicy.unknown();
    }
  }

  private static BrokerException missing() {
    return new BrokerException(
        Reason.CREDENTIAL_MISSING,
        "this cluster requires authentication; send an API key (brokerctl keys create) or a JWT as \"authorization: Bearer TOKEN\", or a client certificate");
  }

  /** Returns whether a certificate has expired according to the cluster's clock. */
  public boolean hasExpired(PeerIdentity holder) {
    return holder.expires().toEpochMilli() <= clock.millis();
  }

  /**
   * Closes the streams that are no longer authorized. Call periodically, because credentials
   * expire.
   */
  public void checkStreams() {
    streamChecks.forEach(Runnable::run);
  }
}

package org.raftbroker.server.access;

import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.raftbroker.config.Address;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.engine.quota.RateLimit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;

/**
 * An authenticated principal on this node. Each check uses the newest policy. Thread-safe;
 * rejections are {@link BrokerException}s.
 *
 * @param address the client's IP address, even behind a trusted proxy
 * @param isWithdrawn whether the issuer has withdrawn the signing key of the caller's JWT
 * @param rateLimit supplies the publish rate that the caller's proxy allows
 */
public record Caller(
    Principal principal,
    String address,
    BooleanSupplier isWithdrawn,
    Supplier<RateLimit> rateLimit,
    Access access)
    implements Payer {
  /** Returns the client name used to share a node's resources fairly among callers. */
  public String client() {
    return access.isSecured ? access.policy.get().clientOf(principal) : Address.networkOf(address);
  }

  /**
   * Returns the name that has the rate limit. Unlike {@link #client}, it is never a whole tenant.
   */
  @Override
  public String publisher() {
    return access.isSecured ? access.policy.get().granteeOf(principal) : Address.networkOf(address);
  }

  @Override
  public String name() {
    return access.isSecured ? publisher() : address;
  }

  /** Returns the name by which an operator finds the caller, such as {@code key:shop@10.0.0.7}. */
  public String identity() {
    return access.isSecured ? principal.name() + "@" + address : address;
  }

  public Caller withRateLimit(Supplier<RateLimit> limit) {
    return new Caller(principal, address, isWithdrawn, limit, access);
  }

  @Override
  public void require(Action action, Subject subject) {
    if (!principal.isUnrestricted()) {
      require(action, SubjectPattern.only(subject));
    }
  }

  public void require(Action action, SubjectPattern subjects) {
    if (!access.policy.get().allows(principal, action, subjects)) {
      requireCredential(); // a revoked key loses its permissions before its streams end
      String who = principal.name();
      String verb = action.name().toLowerCase(Locale.ROOT);
      throw new BrokerException(
          Reason.NOT_PERMITTED,
          who
              + " does not have the "
              + verb
              + " permission on \""
              + subjects
              + "\"; an administrator can grant it with \"brokerctl permissions grant\"",
          Map.of("principal", who, "action", verb, "subject", subjects.toString()));
    }
  }

  public boolean isAllowedForAll(Action action, List<SubjectPattern> patterns) {
    return patterns.stream()
        .allMatch(subjects -> access.policy.get().allows(principal, action, subjects));
  }

  /** Returns the quota share to charge when this caller creates a group or retention policy. */
  public Share share(List<SubjectPattern> patterns) {
    return access.policy.get().shareOf(principal, patterns);
  }

  /** Returns the subjects that this caller may list and describe. */
  public List<SubjectPattern> visible() {
    return access.policy.get().visibleTo(principal);
  }

  /**
   * Watches an open stream, and calls {@code end} once, on any thread, if the stream is no longer
   * authorized.
   *
   * @param permitted throws if the caller lacks a permission that the stream requires
   * @return a cleanup task that must be run when the stream closes
   */
  public Runnable watch(Runnable permitted, Consumer<BrokerException> end) {
    Runnable check =
        new Runnable() {
          @Override
          public void run() {
            try {
              requireCredential();
              requireSigningKey();
              permitted.run();
            } catch (BrokerException rejection) {
              if (access.streamChecks.remove(this)) {
                end.accept(rejection);
              }
            }
          }
        };
    access.streamChecks.add(check);
    return () -> access.streamChecks.remove(check);
  }

  /**
   * Checks that the credential with which the call started is still valid. The error is temporary,
   * because the client may have a newer credential.
   */
  public void requireCredential() {
    requireUnexpired(Reason.CREDENTIAL_EXPIRED);
    if (!principal.keyHash().isEmpty()
        && access.policy.get().ownerOf(principal.keyHash()) == null) {
      throw new BrokerException(
          Reason.CREDENTIAL_EXPIRED,
          principal.name() + " was revoked; create another key with \"brokerctl keys create\"");
    }
  }

  private void requireSigningKey() {
    if (isWithdrawn.getAsBoolean()) {
      throw new BrokerException(
          Reason.CREDENTIAL_EXPIRED,
          "the key that signed the token for %s was withdrawn; use a new token"
              .formatted(principal.name()));
    }
  }

  void requireUnexpired(Reason otherwise) {
    long expires = principal.expiresAtMillis();
    if (expires != Long.MAX_VALUE && expires <= access.clock.millis()) {
      throw new BrokerException(
          otherwise,
          "the credential for %s expired at %s; use a new credential"
              .formatted(principal.name(), Instant.ofEpochMilli(expires)));
    }
  }
}

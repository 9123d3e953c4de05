package org.raftbroker.server.membership;

import java.net.UnknownHostException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Probes all known nodes, resolves their host names, and reports the results to the {@link
 * AddressBook}. Each probe also announces this node's addresses, so a node that has moved is found
 * without gossip.
 *
 * <p>One thread at a time calls {@link #step}, which does not block.
 */
public final class PeerProber {
  private static final Logger log = LoggerFactory.getLogger(PeerProber.class);

  /**
   * Short, because a node with an empty disk listens for only a few seconds before it bootstraps.
   */
  public static final Duration PERIOD = Duration.ofMillis(500);

  /** The number of steps after which a lasting outage is logged again: five minutes. */
  private static final int LOG_STEPS = 600;

  private final Membership membership;
  private final AddressBook addresses;
  private final Function<Member, CompletableFuture<BootstrapResponse>> probe;
  private final Resolver resolver;
  private final Executor lookups;
  private final Set<Member> probing = ConcurrentHashMap.newKeySet();
  private final Set<String> resolving = ConcurrentHashMap.newKeySet();
  private final Set<String> unresolved = ConcurrentHashMap.newKeySet();

  // Accessed only by step().
  private final Set<String> logged = new HashSet<>();
  private long steps;

  /** Looks up the IP addresses of a host, of which there is at least one. May block. */
  public interface Resolver {
    List<String> resolve(String host) throws UnknownHostException;
  }

  /**
   * Creates the prober.
   *
   * @param probe calls the given gRPC address; must complete within a few seconds
   * @param lookups runs the resolver, so that a DNS server that hangs delays no probe
   */
  public PeerProber(
      Membership membership,
      Function<Member, CompletableFuture<BootstrapResponse>> probe,
      Resolver resolver,
      Executor lookups) {
    this.membership = membership;
    this.addresses = membership.addresses();
    this.probe = probe;
    this.resolver = resolver;
    this.lookups = lookups;
  }

  /**
   * Starts the probes and lookups that are not in progress. Must be called once per {@link
   * #PERIOD}.
   */
  public void step() {
    Set<String> hosts = addresses.hostsToResolve();
    unresolved.retainAll(hosts);
    for (String host : hosts) {
      if (resolving.add(host)) {
        lookups.execute(() -> resolve(host));
      }
    }
    membership.update();
    addresses.peers().forEach(peer -> addresses.probeTargets(peer.id()).forEach(this::probe));
    logOutages();
  }

  private void resolve(String host) {
    try {
      addresses.resolved(host, resolver.resolve(host));
      unresolved.remove(host);
    } catch (UnknownHostException e) {
      if (unresolved.add(host)) {
        log.atWarn()
            .addKeyValue("why", e.getMessage())
            .log("cannot resolve a member's host name; keeping its last IP address, if any");
      }
    } finally {
      resolving.remove(host);
    }
  }

  private void probe(Member target) {
    if (!probing.add(target)) {
      return;
    }
    Address endpoint = addresses.endpoint(target.grpc());
    var _ =
        CompletableFuture.completedFuture(target)
            .thenCompose(probe)
            .thenAccept(response ->
                addresses.responded(
                    target,
                    responder(target, response),
                    response.getBootstrapped() && !response.getJoining()))
            .whenComplete((done, failure) -> {
              if (failure != null) {
                String where = endpoint.equals(target.grpc()) ? "" : " (" + endpoint + ")";
                addresses.failed(target, rootMessage(failure) + where);
              }
              // Also after a response, which may have come from another node.
              addresses.moveOnFrom(target.grpc(), endpoint);
              probing.remove(target);
            });
  }

  /** Returns the node that responded. Versions before 1.3 do not report their addresses. */
  private static Member responder(Member target, BootstrapResponse response) {
    return Member.of(response.getMemberMap())
        .orElseGet(() ->
            new Member(
                response.getMemberId(),
                target.grpc(),
                target.raft(),
                target.http(),
                target.gossip(),
                response.getDisk()));
  }

  private static String rootMessage(Throwable failure) {
    Throwable cause = failure.getCause();
    return cause == null
        ? Objects.requireNonNullElse(failure.getMessage(), failure.toString())
        : rootMessage(cause);
  }

  private void logOutages() {
    Map<String, String> unreachable = addresses.unreachable();
    logged.retainAll(++steps % LOG_STEPS == 0 ? Set.of() : unreachable.keySet());
    for (MemberView view : membership.members()) {
      String why = unreachable.get(view.id());
      if (why != null && view.presence() != Presence.LEFT && logged.add(view.id())) {
        log.atWarn()
            .addKeyValue("member", view.id())
            .addKeyValue("why", why)
            .log("member is unreachable");
      }
    }
  }
}

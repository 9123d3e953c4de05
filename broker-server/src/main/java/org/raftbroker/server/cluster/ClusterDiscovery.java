package org.raftbroker.server.cluster;

import java.net.InetAddress;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.bootstrap.Bootstrap.Discovery;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.PeerProber;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets an initial member with an empty disk find an existing cluster whose members are not in the
 * local configuration. Nodes with data announce themselves continuously. The empty node listens for
 * a while, and queries every node that its membership provider knows.
 *
 * <p>{@link #search} blocks, and must not be called concurrently.
 */
public final class ClusterDiscovery {
  private static final Logger log = LoggerFactory.getLogger(ClusterDiscovery.class);

  /**
   * The number of discovery rounds before bootstrapping (at least 3 s in total). This is a count
   * rather than a duration, so that a paused process cannot use up the time without listening.
   */
  private static final int SEARCHES = 12;

  /**
   * The number of discovery rounds if this node is the only initial member (at least 10 s in
   * total). It is higher because losing a single disk could then cause an accidental bootstrap.
   */
  private static final int SEARCHES_ALONE = 40;

  private final List<String> initialMembers;
  private final NodeCredentials own;
  private final Membership membership;
  private final PeerConnections peers;
  private final AtomicInteger searchesLeft;

  // Confined to the announcement task.
  private boolean hadForeignNodes;

  public ClusterDiscovery(
      List<String> initialMembers,
      NodeCredentials own,
      Membership membership,
      PeerConnections peers) {
    this.initialMembers = List.copyOf(initialMembers);
    this.own = own;
    this.membership = membership;
    this.peers = peers;
    this.searchesLeft = new AtomicInteger(initialMembers.size() == 1 ? SEARCHES_ALONE : SEARCHES);
  }

  /** Starts probing the other nodes, which announces this node to them. */
  public void start(Scheduler maintenance, Executor lookups) {
    PeerProber prober =
        new PeerProber(
            membership,
            peers::probe,
            host ->
                Stream.of(InetAddress.getAllByName(host)).map(InetAddress::getHostAddress).toList(),
            lookups);
    maintenance.repeat(
        "cluster-discovery",
        Duration.ZERO,
        PeerProber.PERIOD,
        () -> {
          prober.step();
          logForeignNodes();
        });
  }

  /** Skips the wait for announcements, on a development node that never has other members. */
  public void skipListening() {
    searchesLeft.set(0);
  }

  private void logForeignNodes() {
    List<String> foreign = own.foreignNodes();
    if (!foreign.isEmpty() && !hadForeignNodes) {
      log.atError().addKeyValue("problem", foreign.get(0)).log("nodes have different cluster IDs");
    }
    hadForeignNodes = !foreign.isEmpty();
  }

  Discovery search() throws InterruptedException {
    Optional<Set<String>> expected = membership.expectedIds();
    Set<String> others = new TreeSet<>(expected.orElse(Set.of()));
    others.removeAll(initialMembers);
    SortedSet<String> withData = new TreeSet<>();
    SortedSet<String> unreachable = new TreeSet<>();
    for (Map.Entry<String, @Nullable BootstrapResponse> entry : ask(others).entrySet()) {
      BootstrapResponse response = entry.getValue();
      if (response == null) {
        unreachable.add(entry.getKey());
      } else if (response.getBootstrapped() && !response.getJoining()) {
        withData.add(entry.getKey());
      }
    }
    withData.addAll(own.sightings().recent().keySet());
    // Exclude the initial members. They may have just bootstrapped the cluster together with this
    // node, and only their bootstrap responses show whether they did.
    withData.removeAll(initialMembers);
    boolean hasListened = searchesLeft.getAndUpdate(left -> Math.max(0, left - 1)) == 0;
    return new Discovery(withData, unreachable, hasListened && expected.isPresent());
  }

  /** Queries other nodes in parallel. A node that does not respond is mapped to null. */
  SortedMap<String, @Nullable BootstrapResponse> ask(Collection<String> ids)
      throws InterruptedException {
    Map<String, CompletableFuture<BootstrapResponse>> calls = new TreeMap<>();
    for (String id : ids) {
      if (!id.equals(own.id())) {
        calls.put(id, peers.bootstrap(id));
      }
    }
    SortedMap<String, @Nullable BootstrapResponse> responses = new TreeMap<>();
    for (Map.Entry<String, CompletableFuture<BootstrapResponse>> call : calls.entrySet()) {
      try {
        responses.put(call.getKey(), call.getValue().get());
      } catch (ExecutionException e) {
        log.atDebug().setCause(e).addKeyValue("member", call.getKey()).log("no response");
        responses.put(call.getKey(), null);
      }
    }
    return responses;
  }
}

package org.raftbroker.simulation.control;

import java.net.ConnectException;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.simulation.World;

/** A model of DNS, of the nodes behind the IP addresses, and of gossip that cannot be trusted. */
final class ModelNetwork {
  /** The address of a machine that runs a member's replaced disk, or else another cluster. */
  static final Address STRANGER = new Address("10.9.9.9", 1);

  private final ModelCluster cluster;
  private final World world;
  private final double gossipErrorRate;
  boolean isDnsDown;
  boolean runsReplacedDisk;

  ModelNetwork(ModelCluster cluster) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.gossipErrorRate = world.anyOf(List.of(0.0, 0.1, 0.5));
  }

  /** Returns a host's IP address, or null if it cannot be resolved. */
  @Nullable String lookUp(String host) {
    if (host.startsWith("10.")) {
      return host;
    }
    for (ModelNode node : cluster.nodes) {
      if (!isDnsDown && node.host.equals(host)) {
        return node.ip;
      }
    }
    return null;
  }

  String resolve(String host) throws UnknownHostException {
    return Optional.ofNullable(lookUp(host)).orElseThrow(() -> new UnknownHostException(host));
  }

  CompletableFuture<BootstrapResponse> probe(ModelNode from, Member target) {
    if (runsReplacedDisk && target.grpc().equals(STRANGER)) {
      return CompletableFuture.completedFuture(
          BootstrapResponse.newBuilder()
              .setMemberId(target.id())
              .setDisk("replaced")
              .setBootstrapped(true)
              .build());
    }
    String ip = lookUp(from.process.addresses.endpoint(target.grpc()).host());
    for (ModelNode to : cluster.nodes) {
      if (to.ip.equals(ip) && from.hasLinkTo(to)) {
        if (!from.clusterId.isEmpty()) {
          to.process.addresses.announced(from.process.addresses.self());
        }
        return CompletableFuture.completedFuture(to.bootstrapResponse());
      }
    }
    return CompletableFuture.failedFuture(new ConnectException("no route"));
  }

  /** Tells a node about another node. The report may be late, and have a wrong state or address. */
  void gossip(ModelNode to) {
    ModelNode about = world.anyOf(cluster.nodes);
    Member actual = Member.of(about.member());
    Member member = world.chance(gossipErrorRate) ? misplaced(actual) : actual;
    Presence truth = about.isReachable() ? Presence.UP : Presence.FAILED;
    Presence presence =
        world.chance(gossipErrorRate) ? world.anyOf(List.of(Presence.values())) : truth;
    world.after(
        world.between(0, world.chance(0.1) ? 60_000 : 500),
        () -> to.process.membership.report(member, presence));
  }

  private Member misplaced(Member member) {
    Address address =
        world.chance(0.5) ? STRANGER : new Address(world.anyOf(cluster.nodes).host, 1);
    return new Member(
        member.id(),
        address,
        address,
        address,
        null,
        world.chance(0.5) ? member.disk() : "foreign");
  }
}

package org.raftbroker.simulation.control;

import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.cluster.PlacementConfig;
import org.raftbroker.server.cluster.PlacementDriver;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.PeerProber;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;

/** The real node-level components of one run of a {@link ModelNode}. A crash discards them. */
final class ModelProcess {
  final AddressBook addresses;
  final Membership membership;
  final CurrentMap map;
  final BackgroundTasks tasks;

  private final ModelNode node;
  private final ModelCluster cluster;
  private final PeerProber prober;
  private final PlacementDriver placement;
  private final BackgroundTask placing;
  private final Map<String, @Nullable String> raftIpById = new HashMap<>();

  ModelProcess(ModelNode node) {
    this.node = node;
    this.cluster = node.cluster;
    World world = cluster.world;
    addresses =
        new AddressBook(Member.of(node.member()), cluster.configuredMembers(), world::nanos);
    membership =
        new Membership(
            addresses, Presence.UNSEEN, () -> Instant.ofEpochMilli(world.millis()), List.of());
    prober =
        new PeerProber(
            membership,
            target -> cluster.network.probe(node, target),
            host -> List.of(cluster.network.resolve(host)),
            Runnable::run);
    map = new CurrentMap(ClusterMap.of(3, 1, List.of()));
    map.watch(known -> membership.reportMapped(members(known)));
    tasks = new BackgroundTasks(world::nanos);
    placing = tasks.register("placement");
    placement =
        new PlacementDriver(
            new PlacementConfig(1 + world.random.nextInt(2)),
            new MapEditor(map, this::replaceMap),
            node::leadsMap,
            this::settledVoters,
            membership);
  }

  static List<Member> members(ClusterMap map) {
    return map.members().values().stream().map(Member::of).toList();
  }

  /** Runs the periodic tasks once. */
  void step() {
    prober.step();
    addresses
        .raftAddresses()
        .forEach((id, address) ->
            raftIpById.put(id, cluster.network.lookUp(addresses.endpoint(address).host())));
    for (ClusterMember member : map.map().members().values()) {
      Violation.unless(
          member.disk().isEmpty()
              || !ModelNetwork.STRANGER.host().equals(raftIpById.get(member.id())),
          "a stranger is taken for a member",
          node.id,
          member.id());
    }
    membership.reportScaledAway(cluster.scaledAway);
    placing.run(placement::reconcile);
  }

  /** Returns whether the address book leads to a node. */
  boolean finds(ModelNode other) {
    return other.ip.equals(raftIpById.get(other.id));
  }

  private @Nullable Set<String> settledVoters(int shard) {
    RaftMembership group = node.replica(shard).currentGroup();
    return group == null || group.isChanging() ? null : Set.copyOf(group.voters());
  }

  private CompletableFuture<Long> replaceMap(SingleCommand command) {
    var replace = command.proto().getReplaceClusterMap();
    if (replace.getBasedOnVersion() != cluster.mapVersion) {
      map.offer(cluster.mapVersion, cluster.map);
      return CompletableFuture.completedFuture(0L);
    }
    ClusterMap next = ClusterMap.decode(replace.getMap());
    for (String id : cluster.map.activeMembers()) {
      cluster.check(
          next.activeMembers().contains(id) || cluster.scaledAway.contains(id),
          "gossip removes a member",
          id);
    }
    cluster.changeMap(before -> next);
    return CompletableFuture.completedFuture(cluster.mapVersion);
  }
}

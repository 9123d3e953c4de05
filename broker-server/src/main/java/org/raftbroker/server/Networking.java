package org.raftbroker.server;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import org.raftbroker.cluster.metadata.LegacyCluster;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.peer.PeerConfig;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;

/**
 * How this node finds and calls the other nodes: its credentials, the cluster map, the membership
 * and the connections.
 */
final class Networking {
  final NodeCredentials own;
  final CurrentMap map;
  final Membership membership;
  final PeerCredentials credentials;
  final EventLoops loops;
  final PeerConnections peers;

  Networking(NodeConfig config, NodeCredentials named, DataDirectory data) throws IOException {
    own = named.withClusterId(data::clusterId);
    map = new CurrentMap(ControlPlane.firstMap(config));
    membership = MembershipProvider.of(config, config.self().withDisk(data.disk()), own, map);
    credentials =
        new PeerCredentials(
            own,
            config.cluster().shards(),
            config.archive().enabled(),
            () ->
                !LegacyCluster.UNIFORM_ARCHIVE.appliesAt(
                    map.isKnown() ? map.map().levels().level() : data.level()));
    loops = new EventLoops(Math.min(256, Runtime.getRuntime().availableProcessors()));
    peers = new PeerConnections(membership, credentials, PeerConfig.DEFAULT, loops);
  }

  /** Returns the other members, excluding initial members that have been removed. */
  List<String> currentMembers() {
    return peers.peers().stream()
        .filter(id -> !map.isKnown() || map.map().member(id) != null)
        .toList();
  }

  void exportTo(BrokerMetrics metrics) {
    NodeCertificates certificates = own.certificates();
    metrics.watch(membership);
    metrics.watchForeignNodes(() -> own.foreignNodes().size());
    metrics.watchBackup(() -> map.map().backupMillis());
    metrics.watchUpgrade(
        () -> map.isKnown() ? map.map().levels().level() : 0,
        () -> map.map().levels().finalizeAtMillis());
    metrics.watchCertificate(() -> certificates == null ? Instant.MAX : certificates.expires());
  }
}

package org.raftbroker.raft.ratis;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;

/**
 * The members' Raft addresses, initially from the configuration and later from the cluster map.
 * Thread-safe.
 */
final class RaftPeers {
  private final Map<String, RaftPeer> peerById = new ConcurrentSkipListMap<>();

  RaftPeers(SortedMap<String, String> addressById) {
    addressById.forEach(this::learn);
  }

  /**
   * Adds the addresses from a cluster map. Addresses of removed members are kept, because those
   * members may still belong to Raft groups.
   */
  void learn(ClusterMap map) {
    map.members().forEach((id, member) -> learn(id, member.raft()));
  }

  private void learn(String id, String address) {
    peerById.put(id, RaftPeer.newBuilder().setId(id).setAddress(address).build());
  }

  /** Adds Raft group members that appear in neither the configuration nor the cluster map. */
  void learnUnknown(Collection<RaftPeer> members) {
    members.forEach(member -> peerById.putIfAbsent(member.getId().toString(), member));
  }

  /** Adds unknown members, given their addresses keyed by member ID. */
  void learnUnknown(Map<String, String> addressById) {
    addressById.forEach(
        (id, address) -> {
          if (!peerById.containsKey(id)) {
            learn(id, address);
          }
        });
  }

  @Nullable RaftPeer get(RaftPeerId id) {
    return peerById.get(id.toString());
  }

  /** Returns the known peers with the given IDs, sorted by ID. */
  List<RaftPeer> of(List<String> ids) {
    return all().stream().filter(peer -> ids.contains(peer.getId().toString())).toList();
  }

  List<RaftPeer> all() {
    return List.copyOf(peerById.values());
  }
}

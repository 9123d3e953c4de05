package org.raftbroker.server.grpc.broker;

import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.membership.Membership;

/** Provides the leader hint, which lets clients publish without a forwarding hop. Thread-safe. */
record LeaderHint(Shards shards, Membership membership) {
  /**
   * Returns the address of the member that leads all shards. Returns an empty string if that member
   * is this node, if there are several leaders, or if the leader is unknown. With several leaders,
   * clients are not redirected, because their next message may be for any leader.
   */
  String address() {
    String id = memberId();
    Member leader = id == null || id.equals(membership.self().id()) ? null : membership.member(id);
    return leader == null ? "" : leader.grpc().toString();
  }

  private @Nullable String memberId() {
    String leader = null;
    for (Shard shard : shards.all()) {
      String leads = shard.status().leaderId();
      if (leads == null || (leader != null && !leads.equals(leader))) {
        return null;
      }
      leader = leads;
    }
    return leader;
  }
}

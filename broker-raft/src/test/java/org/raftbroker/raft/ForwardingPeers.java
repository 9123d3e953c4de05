package org.raftbroker.raft;

import org.raftbroker.raft.read.ShardQueries;

/** Peers that accept or reject submissions, but do not serve queries. */
public interface ForwardingPeers extends Peers {
  @Override
  default ShardQueries replica(String memberId, int shard) {
    throw new AssertionError("nobody asks " + memberId);
  }
}

package org.raftbroker.raft;

/** Peers that accept or refuse submissions, but answer no queries. */
public interface ForwardingPeers extends Peers {
  @Override
  default ShardQueries replica(String memberId, int shard) {
    throw new AssertionError("nobody asks " + memberId);
  }
}

package org.raftbroker.engine.subscription.pattern;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;

/** The other nodes of a cluster that has only one. */
record NoPeers() implements PatternDelivery.RemoteReplicas {
  @Override
  public List<String> members(int shard) {
    return List.of();
  }

  @Override
  public CompletableFuture<MatchResponse> read(String memberId, MatchRequest request) {
    throw new AssertionError("there is no other node");
  }
}

package org.raftbroker.server.peer;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.raft.consensus.ReplicaDirectory;

/** Reads pattern matches from remote replicas. Thread-safe and non-blocking. */
public record PeerMatches(ReplicaDirectory directory, PeerConnections peers)
    implements PatternDelivery.RemoteReplicas {
  @Override
  public List<String> members(int shard) {
    return directory.others(shard, peers.selfId());
  }

  @Override
  public CompletableFuture<MatchResponse> read(String memberId, MatchRequest query) {
    return peers.links(memberId).match(query);
  }
}

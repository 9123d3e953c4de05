package org.raftbroker.server.peer;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.subscription.pattern.Wildcards;
import org.raftbroker.proto.peer.MatchAnswer;
import org.raftbroker.proto.peer.MatchQuestion;
import org.raftbroker.raft.ReplicaDirectory;

/** Reads patterns at the replicas of other nodes. Any thread; nothing blocks. */
public record PeerMatches(ReplicaDirectory directory, PeerConnections peers)
    implements Wildcards.Elsewhere {
  @Override
  public List<String> members(int shard) {
    return directory.others(shard, peers.selfId());
  }

  @Override
  public CompletableFuture<MatchAnswer> read(String memberId, MatchQuestion question) {
    return peers.links(memberId).match(question);
  }
}

package org.raftbroker.raft.write;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** The receiving end of {@link Forwarder#forward}, on the shard leader. */
public interface ForwardedSubmissions {
  /**
   * Appends a peer's submissions to the shard's log. Thread-safe; never blocks.
   *
   * @param submissions may be empty, to probe whether this node is the leader and accepts publishes
   * @return one outcome per submission; fails if this node does not lead the shard or could not
   *     commit, in which case the sender retries. The exception is a {@link NotLeaderException} if
   *     this node has a leader hint
   */
  CompletableFuture<List<Outcome>> submit(int shard, List<Submission> submissions);
}

package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** The receiving end of {@link Peers#forward}, at the node that leads the shard. */
public interface ForwardedSubmissions {
  /**
   * Appends submissions of another node to the shard's log. Any thread; never blocks.
   *
   * @param submissions may be empty, to ask only whether this node leads and accepts publishes
   * @return one outcome for each submission; fails if this node does not lead the shard or could
   *     not commit, with {@link NotLeaderException} if it knows the leader. The sender then retries
   */
  CompletableFuture<List<Outcome>> submit(int shard, List<Submission> submissions);
}

package org.raftbroker.raft.write;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** Sends this node's submissions to a shard leader on another node. Thread-safe; never blocks. */
public interface Forwarder {
  /**
   * Forwards submissions to a shard leader; calls for one shard are delivered in call order. Never
   * completes the future of an earlier call on the calling thread, because the caller holds a lock.
   *
   * @param submissions may be empty, to probe whether the member is the leader. If the leader is
   *     rejecting publishes, the probe fails with the same error; see {@link #isPublishError}
   * @return one outcome per submission; fails with {@link NotLeaderException} if the member is not
   *     the leader but has a leader hint. Any other exception means that the member knows no
   *     leader, was unreachable or rejected the call, or that the connection broke. After a
   *     failure, the submissions may or may not have been applied
   */
  CompletableFuture<List<Outcome>> forward(
      String memberId, int shard, List<Submission> submissions);

  /** Returns whether a failure indicates that the leader is rejecting publishes. */
  static boolean isPublishError(Throwable failure) {
    Reason reason = BrokerException.reasonOf(failure);
    return reason == Reason.DISK_FULL || reason == Reason.ARCHIVE_NOT_OPEN;
  }
}

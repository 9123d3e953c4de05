package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** Access to other nodes. Any thread; never blocks. */
public interface Peers {
  /**
   * Forwards submissions to the member that leads a shard; calls for one shard arrive there in call
   * order. Never completes the future of an earlier call on the calling thread, because the caller
   * holds a lock.
   *
   * @param submissions may be empty, to ask only whether the member leads; a leader that refuses
   *     publishes then fails with that error; see {@link #isPublishError}
   * @return one outcome for each submission; fails with {@link NotLeaderException} if the member
   *     does not lead but knows the leader, and with any other exception if it knows no leader, is
   *     unreachable, refuses, or the connection breaks. After a failure, the submissions may or may
   *     not have been applied
   */
  CompletableFuture<List<Outcome>> forward(
      String memberId, int shard, List<Submission> submissions);

  /**
   * Returns access to a member's replica of a shard. Each query goes to that member only, and is
   * answered or fails within a time limit.
   *
   * @throws RuntimeException of any kind, if the member is unreachable
   */
  ShardQueries replica(String memberId, int shard);

  /** Returns whether a failure is a leader's response that it accepts no publishes. */
  static boolean isPublishError(Throwable failure) {
    Reason reason = BrokerException.reasonOf(failure);
    return reason == Reason.DISK_FULL || reason == Reason.ARCHIVE_NOT_OPEN;
  }
}

package org.raftbroker.raft.retention;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.storage.ShardReader;

/**
 * Closes the open log segment of all replicas before removed messages are due to leave the disk.
 * The log contains their bodies, only closed segments can be purged, and an idle shard would never
 * fill its segment. Ratis cannot close a segment on request, so the leader fills it with a no-op
 * entry. One thread calls {@link #rollIfDue}, which blocks.
 */
public final class LogRollTask {
  private static final long ENTRY_SECONDS = 5;

  private final ReplicatedShard shard;
  private long rolledIndex = -1;
  // The entries up to here are from other leaders, and a new term starts a new segment.
  private long inheritedIndex = -1;

  public LogRollTask(ReplicatedShard shard) {
    this.shard = shard;
  }

  /**
   * If this node leads the shard, closes the segment that contains the erased entry. It does so
   * early, at the {@linkplain ShardReader#agedIndex aged entry}, because a follower with less data
   * has a shorter deadline, and because the purge also takes all later entries of the segment.
   */
  public void rollIfDue(long erasedIndex, long appliedIndex)
      throws InterruptedException, ExecutionException, TimeoutException {
    long dueIndex = shard.reader().ifServed(ShardReader::agedIndex).orElse(erasedIndex);
    if (!shard.status().leads()) {
      inheritedIndex = appliedIndex;
    } else if (dueIndex > rolledIndex) {
      boolean isClosed = dueIndex <= inheritedIndex;
      if (!isClosed) {
        append(RaftConfig.DEFAULT.segmentBytes());
      }
      append(0); // a purge needs a snapshot of an entry in the next segment
      rolledIndex = isClosed ? inheritedIndex : appliedIndex;
    }
  }

  private void append(int bytes) throws InterruptedException, ExecutionException, TimeoutException {
    shard.writer().propose(Command.noOp(bytes)).get(ENTRY_SECONDS, TimeUnit.SECONDS);
  }
}

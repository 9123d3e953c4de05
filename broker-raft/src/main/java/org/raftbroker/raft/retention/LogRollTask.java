package org.raftbroker.raft.retention;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.raftbroker.raft.RaftConfig;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;

/**
 * Closes the open log segment of all replicas when removed messages are due to leave the disk. The
 * log contains their bodies, only closed segments can be purged, and an idle shard would never fill
 * its segment. Ratis cannot close a segment on request, so the leader fills it with a no-op entry.
 * One thread calls {@link #rollIfDue}, which blocks.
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

  /** If this node leads the shard, closes the segment that contains the erased entry. */
  public void rollIfDue(long erasedIndex, long appliedIndex)
      throws InterruptedException, ExecutionException, TimeoutException {
    if (!shard.status().leads()) {
      inheritedIndex = appliedIndex;
    } else if (erasedIndex > rolledIndex) {
      if (erasedIndex > inheritedIndex) {
        append(RaftConfig.DEFAULT.segmentBytes());
      }
      append(0); // a purge needs a snapshot of an entry in the next segment
      rolledIndex = erasedIndex;
    }
  }

  private void append(int bytes) throws InterruptedException, ExecutionException, TimeoutException {
    shard.writer().propose(Command.noOp(bytes)).get(ENTRY_SECONDS, TimeUnit.SECONDS);
  }
}

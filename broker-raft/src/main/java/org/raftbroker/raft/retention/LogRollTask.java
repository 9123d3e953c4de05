package org.raftbroker.raft.retention;

import com.google.protobuf.ByteString;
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

  public LogRollTask(ReplicatedShard shard) {
    this.shard = shard;
  }

  /** If this node leads the shard, closes the segment that contains the given entry. */
  public void rollIfDue(long erasedIndex)
      throws InterruptedException, ExecutionException, TimeoutException {
    if (erasedIndex > rolledIndex && shard.status().leads()) {
      append(RaftConfig.DEFAULT.segmentBytes());
      append(0); // starts the next segment
      rolledIndex = erasedIndex;
    }
  }

  private void append(int bytes) throws InterruptedException, ExecutionException, TimeoutException {
    Command padding = Command.noOp(ByteString.copyFrom(new byte[bytes]));
    shard.writer().propose(padding).get(ENTRY_SECONDS, TimeUnit.SECONDS);
  }
}

package org.raftbroker.raft.ratis;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command.Expire;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.StoreException;

/**
 * Removes what has expired or become unreadable from a shard that this node leads, one log entry
 * after the other. Each entry removes more than was published during the one before, so removal is
 * faster than publishing at any rate. One thread calls {@link #removeSome}, which blocks.
 */
final class Removal {
  /** Rows that an entry removes from an idle shard; they take some milliseconds. */
  private static final int MIN_ROWS = 4_000;

  /** Bounds the memory of an entry; twice what three nodes can have in flight. */
  private static final int MAX_ROWS = 100_000;

  /** An entry also has a limit in bytes. With this weight, that counts as {@link #MIN_ROWS}. */
  private static final int BYTES_PER_ROW = 2_048;

  private static final long ENTRY_SECONDS = 5;

  private final AtomicLong publishedRows = new AtomicLong();
  private final AtomicLong removedRows = new AtomicLong();
  private int rows = MIN_ROWS;

  /** Counts what an entry has added and removed. Runs on the apply thread. */
  void onApplied(Changes changes) {
    long removed = (long) changes.expiredMessages().size() + changes.expiredKeys().size();
    for (Changes.RemovedRange run : changes.kept().removed()) {
      removed += 1 + Math.max(run.messages(), run.bytes() / BYTES_PER_ROW);
    }
    removedRows.addAndGet(removed);
    publishedRows.addAndGet(changes.messages().size());
  }

  /**
   * Removes some of what is due, and continues the searches of groups. Returns whether more is
   * probably left.
   */
  boolean removeSome(ReplicatedShard shard, long nowMillis)
      throws InterruptedException, ExecutionException, TimeoutException {
    if (!shard.leads() || !hasRemovable(shard, nowMillis)) {
      return false;
    }
    publishedRows.set(0);
    removedRows.set(0);
    shard.propose(new Expire(rows)).get(ENTRY_SECONDS, TimeUnit.SECONDS);
    rows = (int) Math.min(MIN_ROWS + 2 * publishedRows.get(), MAX_ROWS);
    return removedRows.get() >= MIN_ROWS || !shard.reader().searchingGroups().isEmpty();
  }

  private static boolean hasRemovable(ReplicatedShard shard, long nowMillis) {
    try {
      return shard.reader().hasRemovable(nowMillis) || !shard.reader().searchingGroups().isEmpty();
    } catch (StoreException e) {
      return false; // not serving: nothing can be removed
    }
  }
}

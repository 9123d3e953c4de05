package org.raftbroker.raft.retention;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.Changes;

/**
 * Removes expired and logically deleted data from a shard that this node leads, one log entry at a
 * time. Each entry removes more data than was published while the previous entry was in flight, so
 * removal keeps up with any publish rate. One thread calls {@link #removeSome}, which blocks.
 */
public final class ExpiryTask {
  /**
   * The number of rows removed per entry on an idle shard. Removing this many rows takes a few
   * milliseconds.
   */
  private static final int MIN_ROWS = 4_000;

  /**
   * Maximum number of rows removed per entry, which bounds memory usage. The value is twice the
   * number of messages that three nodes can have in flight.
   */
  private static final int MAX_ROWS = 100_000;

  /**
   * The number of bytes that count as one row, chosen so that an entry's byte limit corresponds to
   * {@link #MIN_ROWS}.
   */
  private static final int BYTES_PER_ROW = 2_048;

  private static final long ENTRY_SECONDS = 5;

  /**
   * The pause after a step of a group scan on a busy shard, as a multiple of the step's duration.
   */
  private static final int SCAN_PAUSE_FACTOR = 2;

  private static final long MAX_SCAN_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** How long a shard counts as busy after a publish or a settlement, in log time. */
  private static final long BUSY_MILLIS = 1_000;

  private final AtomicLong publishedRows = new AtomicLong();
  private final AtomicLong removedRows = new AtomicLong();
  private volatile long busyUntilMillis;
  private int rows = MIN_ROWS;

  /** Counts the rows that an entry has added and removed. Runs on the apply thread. */
  public void onApplied(Changes changes) {
    long removed = (long) changes.expiredMessages().size() + changes.expiredKeys().size();
    for (Changes.RemovedRange run : changes.kept().removed()) {
      removed += 1 + Math.max(run.messages(), run.bytes() / BYTES_PER_ROW);
    }
    removedRows.addAndGet(removed);
    publishedRows.addAndGet(changes.messages().size());
    // A scan wakes the dispatcher for each cursor that it writes; a worker's steps do not.
    if (!changes.messages().isEmpty()
        || changes.groups().cursors().size() > changes.groups().wakeups().size()) {
      busyUntilMillis = changes.timeMillis() + BUSY_MILLIS;
    }
  }

  /**
   * Removes a batch of expired or deleted rows, and continues the groups' scans for pending work.
   * Returns whether more work probably remains.
   */
  public boolean removeSome(ReplicatedShard shard, long nowMillis, LongSupplier nanoClock)
      throws InterruptedException, ExecutionException, TimeoutException {
    if (!shard.status().leads() || !hasRemovable(shard, nowMillis)) {
      return false;
    }
    publishedRows.set(0);
    removedRows.set(0);
    long startNanos = nanoClock.getAsLong();
    shard.writer().propose(Command.expire(rows)).get(ENTRY_SECONDS, TimeUnit.SECONDS);
    rows = (int) Math.min(MIN_ROWS + 2 * publishedRows.get(), MAX_ROWS);
    boolean isRemoving = removedRows.get() >= MIN_ROWS;
    boolean isScanning = !shard.reader().searchingGroups().isEmpty();
    if (isScanning && !isRemoving && nowMillis < busyUntilMillis) {
      // Unlike removal, a scan does not have to keep up with anything, so it yields to clients.
      TimeUnit.NANOSECONDS.sleep(
          Math.min(MAX_SCAN_PAUSE_NANOS, SCAN_PAUSE_FACTOR * (nanoClock.getAsLong() - startNanos)));
    }
    return isRemoving || isScanning;
  }

  private static boolean hasRemovable(ReplicatedShard shard, long nowMillis) {
    return shard
        .reader()
        .ifServed(store -> store.hasRemovable(nowMillis) || !store.searchingGroups().isEmpty())
        .orElse(false);
  }
}

package org.raftbroker.storage.rocksdb;

import org.raftbroker.message.HashRange;

/**
 * One store's share of the node's storage budgets. Immutable.
 *
 * @param shares the number of shares into which the node's budgets are divided
 * @param heapBytes the maximum heap memory for the caches of all stores
 * @param bufferBytes the maximum memory for the write buffers of all stores
 * @param journalBytes twice the size of the newer part of this store's {@link Journal}
 */
record StoreBudget(int shares, long heapBytes, long bufferBytes, long journalBytes) {
  static final long MIN_WRITE_BUFFER_BYTES = 4L << 20;

  private static final long FAMILIES = 2;

  /** Minimum number of arena blocks per write buffer. */
  private static final long BLOCKS = 8;

  /** Returns the budget of a store with the given hash range. Each split halves the budget. */
  StoreBudget of(HashRange range) {
    int now = Math.max(shares, range.modulus());
    return new StoreBudget(now, heapBytes, bufferBytes, journalBytes * shares / now);
  }

  /** Returns the heap budget for subject states and settings together. */
  long subjectBytes() {
    return heapBytes / shares - 4 * cacheBytes();
  }

  /**
   * Returns the heap budget for each of four caches: idempotency keys, cursors, and the deltas and
   * rows of pending work.
   */
  long cacheBytes() {
    return heapBytes / shares / 16;
  }

  long writeBufferBytes() {
    return Math.max(MIN_WRITE_BUFFER_BYTES, bufferBytes / (FAMILIES * shares));
  }

  /**
   * Returns the arena block size of a write buffer. Blocks must be small: if the first blocks of
   * all stores filled the shared memory, every write would have to flush, and nothing would
   * progress.
   */
  long blockBytes() {
    return Math.min(writeBufferBytes() / BLOCKS, bufferBytes / (BLOCKS * FAMILIES * shares));
  }
}

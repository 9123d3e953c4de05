package org.raftbroker.storage.rocksdb;

import org.raftbroker.message.HashRange;

/**
 * One store's share of what the stores of a node may use together. Pure.
 *
 * @param shares into how many parts the node's budgets are divided
 * @param heapBytes for the states of subjects in all stores, and as much for their settings
 * @param bufferBytes for the write buffers of all stores
 * @param journalBytes for this store's journal
 */
record StoreBudget(int shares, long heapBytes, long bufferBytes, long journalBytes) {
  static final long MIN_WRITE_BUFFER_BYTES = 4L << 20;

  private static final long FAMILIES = 2;

  /** How many blocks of memory fill a write buffer, at least. */
  private static final long BLOCKS = 8;

  /** Returns the budget of a store with these subjects: each split halves it. */
  StoreBudget of(HashRange range) {
    int now = Math.max(shares, range.modulus());
    return new StoreBudget(now, heapBytes, bufferBytes, journalBytes * shares / now);
  }

  long subjectBytes() {
    return heapBytes / shares;
  }

  /** Returns the heap for idempotency keys, and as much for cursors and for pending work. */
  long cacheBytes() {
    return subjectBytes() / 16;
  }

  long writeBufferBytes() {
    return Math.max(MIN_WRITE_BUFFER_BYTES, bufferBytes / (FAMILIES * shares));
  }

  /**
   * Returns the size of the blocks in which a buffer takes its memory. If the first blocks of all
   * stores filled the shared memory, every write would have to flush, and nothing would progress.
   */
  long blockBytes() {
    return Math.min(writeBufferBytes() / BLOCKS, bufferBytes / (BLOCKS * FAMILIES * shares));
  }
}

package org.raftbroker.engine.queue.dispatch;

/**
 * The heap for the groups of a shard. An account may take twice as much as is still free, so a busy
 * group gets most of it while others are idle, and a flood always leaves room for others (Choudhury
 * and Hahne, Dynamic Queue Length Thresholds, 1998). Only touched on the dispatcher's thread.
 */
final class MemoryBudget {
  /** What an account may take in any case: about a hundred subjects. */
  private static final long MIN_BYTES = 64 * 1024;

  private long freeBytes;

  MemoryBudget(long heapBytes) {
    this.freeBytes = heapBytes;
  }

  /** One use of the heap by one group. */
  final class Account {
    private long bytes;
    private boolean closed;

    void add(long moreBytes) {
      if (!closed) {
        bytes += moreBytes;
        freeBytes -= moreBytes;
      }
    }

    long limitBytes() {
      return Math.max(MIN_BYTES, 2 * freeBytes);
    }

    boolean isFull() {
      return bytes >= limitBytes();
    }

    /** Returns whether it has twice as much as it may. */
    boolean isOverdrawn() {
      return bytes >= 2 * limitBytes();
    }

    /** Frees all its bytes, and ignores later ones. */
    void close() {
      add(-bytes);
      closed = true;
    }
  }
}

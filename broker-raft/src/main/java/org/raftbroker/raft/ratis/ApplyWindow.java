package org.raftbroker.raft.ratis;

import java.util.ArrayDeque;
import java.util.Deque;

/**
 * Bounds the heap for the entries that a follower has accepted but not applied. Ratis holds them
 * without any limit, so a follower that receives faster than it applies would run out of memory.
 * Thread-safe.
 */
final class ApplyWindow {
  /** Ratis' index of an entry, and about as much for its parsed form and its transaction. */
  private static final long OVERHEAD_BYTES = 2L * RaftSettings.HEAP_BYTES_PER_ENTRY;

  // The accepted requests, oldest first. All guarded by "this".
  private final Deque<Accepted> accepted = new ArrayDeque<>();
  private long heapBytes;

  private record Accepted(long lastIndex, long heapBytes) {}

  /** Records the entries of a request, which replace any accepted entries from their index on. */
  synchronized void add(long firstIndex, int entries, long bytes) {
    while (!accepted.isEmpty() && accepted.getLast().lastIndex >= firstIndex) {
      heapBytes -= accepted.removeLast().heapBytes;
    }
    accepted.add(new Accepted(firstIndex + entries - 1, bytes + entries * OVERHEAD_BYTES));
    heapBytes += accepted.getLast().heapBytes;
  }

  /**
   * Returns whether the follower may accept another request. It always may if it has applied all
   * committed entries, because the rest may be committed only by that request.
   */
  synchronized boolean hasRoom(long appliedIndex, long committedIndex, long maxBytes) {
    while (!accepted.isEmpty() && accepted.getFirst().lastIndex <= appliedIndex) {
      heapBytes -= accepted.removeFirst().heapBytes;
    }
    return heapBytes <= maxBytes || appliedIndex >= committedIndex;
  }
}

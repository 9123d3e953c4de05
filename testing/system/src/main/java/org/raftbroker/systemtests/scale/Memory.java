package org.raftbroker.systemtests.scale;

/**
 * A node's memory usage.
 *
 * @param liveHeapBytes used heap right after a full garbage collection
 * @param anonymousBytes resident memory that the kernel cannot reclaim, including the heap
 */
public record Memory(long liveHeapBytes, long anonymousBytes) {
  public static final Memory NONE = new Memory(0, 0);

  public Memory max(Memory other) {
    return new Memory(
        Math.max(liveHeapBytes, other.liveHeapBytes),
        Math.max(anonymousBytes, other.anonymousBytes));
  }
}

package org.raftbroker.engine.subscription;

import java.util.LinkedHashSet;
import java.util.Set;

/**
 * Limits the total memory of a node's tail caches. At the limit, the oldest chunk is dropped,
 * whichever subject it belongs to, so busy subjects reclaim memory from idle subjects.
 *
 * <p>This object's monitor guards all changes to all tails. A thread holds it for one batch of
 * messages of one subject, only as long as it takes to store references. Readers never take it.
 */
final class TailMemory {
  private static final int MAX_CHUNK_BYTES = 64 * 1024;

  /**
   * The number of chunks in a full tail cache, chosen so that dropping one chunk removes only a
   * small part of the cache.
   */
  private static final int CHUNKS_PER_TAIL = 16;

  private final long maxBytes;
  private final long maxTailBytes;
  private final Set<TailChunk> oldestFirst = new LinkedHashSet<>();
  private long bytes;

  /** Creates a budget with a total limit and a per-tail limit. */
  TailMemory(long maxBytes, long maxTailBytes) {
    this.maxBytes = maxBytes;
    this.maxTailBytes = Math.min(maxBytes, maxTailBytes);
  }

  long maxTailBytes() {
    return maxTailBytes;
  }

  int chunkBytes() {
    return (int) Math.min(MAX_CHUNK_BYTES, maxTailBytes / CHUNKS_PER_TAIL);
  }

  synchronized long bytes() {
    return bytes;
  }

  synchronized void add(TailChunk chunk) {
    oldestFirst.add(chunk);
  }

  /**
   * Adds {@code by} bytes to the memory usage, and drops the oldest chunks if the limit is
   * exceeded.
   */
  synchronized void grow(long by) {
    bytes += by;
    while (bytes > maxBytes) {
      oldestFirst.iterator().next().tail.dropOldest();
    }
  }

  synchronized void remove(TailChunk chunk) {
    if (!oldestFirst.remove(chunk)) {
      throw new IllegalStateException("a chunk was dropped twice");
    }
    bytes -= chunk.bytes();
  }
}

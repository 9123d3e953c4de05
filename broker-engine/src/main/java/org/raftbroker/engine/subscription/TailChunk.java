package org.raftbroker.engine.subscription;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;

/**
 * Consecutive messages of a tail. Messages are only added at the end, under the monitor of {@link
 * TailMemory}. Reads are lock-free.
 */
final class TailChunk {
  /**
   * Per-message overhead in addition to the frame: the object, the array header and the slot in
   * this chunk.
   */
  private static final long MESSAGE_OVERHEAD = 64;

  final SubjectTail tail;
  private final StoredMessage[] messages;
  final long firstId;

  // Guarded by the monitor of TailMemory.
  private long bytes;

  // The number of messages. Incremented after a message is stored, so that lock-free readers see
  // every counted message.
  private volatile int size;

  /** Creates a chunk with its first message and room for {@code capacity} messages. */
  TailChunk(SubjectTail tail, StoredMessage first, int capacity) {
    this.tail = tail;
    this.messages = new StoredMessage[capacity];
    this.firstId = first.id();
    add(first);
  }

  static long bytes(StoredMessage message) {
    return message.frame().length + MESSAGE_OVERHEAD;
  }

  StoredMessage first() {
    return messages[0];
  }

  int size() {
    return size;
  }

  long bytes() {
    return bytes;
  }

  boolean isFull(int maxBytes) {
    return size == messages.length || bytes >= maxBytes;
  }

  void add(StoredMessage message) {
    int at = size;
    messages[at] = message;
    bytes += bytes(message);
    size = at + 1;
  }

  /** Returns the first message whose ID is at least {@code id}, or null if all IDs are lower. */
  @Nullable StoredMessage firstAtOrAfter(long id) {
    int low = 0;
    int high = size;
    // Try a direct lookup first, which succeeds unless the chunk spans reserved IDs.
    long guess = id - firstId;
    if (guess >= 0 && guess < high && messages[(int) guess].id() == id) {
      return messages[(int) guess];
    }
    int end = high;
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (messages[middle].id() < id) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low == end ? null : messages[low];
  }
}

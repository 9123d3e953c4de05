package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;

/**
 * A queue's prefetched messages, in ascending ID order. One scan of small messages is cheaper than
 * individual reads. Confined to the dispatcher's thread.
 */
final class ReadAhead {

  /** Maximum heap memory for messages that a queue keeps prefetched between dispatches. */
  static final int MAX_BYTES = 4096;

  /** Heap usage of a message, excluding its frame. */
  private static final int MESSAGE_BYTES = 64;

  private final Deque<StoredMessage> messages = new ArrayDeque<>(0);
  private int bytes;

  /**
   * Returns how many frame bytes fit in the buffer, assuming that all messages are as large as the
   * given message.
   */
  static int estimateFrameBytes(StoredMessage message) {
    return MAX_BYTES / heapBytes(message) * message.frame().length;
  }

  int heapBytes() {
    return bytes;
  }

  @Nullable StoredMessage first() {
    return messages.peek();
  }

  /** Puts back a message that {@link #take} has just returned. */
  void putBack(StoredMessage message) {
    if (messages.isEmpty() || messages.element().id() > message.id()) {
      messages.addFirst(message);
      bytes += heapBytes(message);
    }
  }

  boolean isEmpty() {
    return messages.isEmpty();
  }

  void replace(List<StoredMessage> read) {
    trimTo(0);
    messages.addAll(read);
    read.forEach(message -> bytes += heapBytes(message));
  }

  /**
   * Removes and returns a message, discarding all earlier messages. Returns null if the message is
   * not buffered.
   */
  @Nullable StoredMessage take(long id) {
    dropBefore(id);
    StoredMessage first = messages.peek();
    dropBefore(id + 1);
    return first != null && first.id() == id ? first : null;
  }

  void dropBefore(long id) {
    while (!messages.isEmpty() && messages.element().id() < id) {
      bytes -= heapBytes(messages.removeFirst());
    }
  }

  /** Drops the last messages until the rest fit in {@code maxBytes} of heap. */
  void trimTo(int maxBytes) {
    while (bytes > maxBytes) {
      bytes -= heapBytes(messages.removeLast());
    }
  }

  private static int heapBytes(StoredMessage message) {
    return MESSAGE_BYTES + message.frame().length;
  }
}

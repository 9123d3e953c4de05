package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;

/**
 * Messages of a queue that were read before their turn, by rising id. One scan of small messages is
 * cheaper than a read for each. Only touched on the dispatcher's thread.
 */
final class ReadAhead {

  /** Most heap that a queue keeps between its turns. */
  static final int MAX_BYTES = 4096;

  /** Heap bytes of a message beside its frame. */
  private static final int MESSAGE_BYTES = 64;

  private final Deque<StoredMessage> messages = new ArrayDeque<>(0);
  private int bytes;

  /** Returns how many bytes of frames it can keep, if they are like this one's. */
  static int frameBytesLike(StoredMessage message) {
    return MAX_BYTES / heapBytes(message) * message.frame().length;
  }

  int heapBytes() {
    return bytes;
  }

  @Nullable StoredMessage first() {
    return messages.peek();
  }

  /** Returns a message that {@link #take} has just returned. */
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

  /** Removes a message and all before it, and returns it; null if it is not here. */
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

  /** Drops the last messages until the others take at most this much heap. */
  void trimTo(int maxBytes) {
    while (bytes > maxBytes) {
      bytes -= heapBytes(messages.removeLast());
    }
  }

  private static int heapBytes(StoredMessage message) {
    return MESSAGE_BYTES + message.frame().length;
  }
}

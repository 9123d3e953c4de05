package org.raftbroker.engine.subscription;

import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;

/**
 * A cache of the newest messages of one subject, shared by all its subscriptions. It has no gaps,
 * which is verified through each message's previous ID. The shard's apply thread adds messages. Any
 * apply thread may remove the oldest ones when the node's memory for tails is full. Reads are
 * lock-free.
 *
 * <p>A message that is larger than the limit is not cached, and evicts all earlier messages.
 * Subscriptions then read the store.
 */
final class SubjectTail {
  private static final TailChunk[] EMPTY = {};
  private static final int FIRST_CHUNK_MESSAGES = 16;
  private static final int MAX_CHUNK_MESSAGES = 256;

  private final TailMemory memory;

  // Copy-on-write; replaced while holding the monitor of "memory".
  private volatile TailChunk[] chunks = EMPTY;

  // Guarded by "memory".
  private long bytes;
  private long lastId;
  private boolean closed;

  SubjectTail(TailMemory memory) {
    this.memory = memory;
  }

  /**
   * Adds messages of this subject. Duplicates are ignored, because a replica that is being rebuilt
   * replays its log. If there is a gap before a new message, all older messages are dropped, so
   * that no reader skips the gap.
   *
   * @param messages the new messages, in ascending ID order
   */
  void append(List<StoredMessage> messages) {
    synchronized (memory) {
      if (closed) {
        return;
      }
      for (StoredMessage message : messages) {
        if (message.id() > lastId) {
          append(message);
        }
      }
    }
  }

  private void append(StoredMessage message) {
    if (message.id() != lastId + 1 && MessageFrame.previousId(message.frame()) != lastId) {
      reset();
    }
    lastId = message.id();
    TailChunk[] now = chunks;
    TailChunk last = now.length == 0 ? null : now[now.length - 1];
    if (last == null || last.isFull(memory.chunkBytes())) {
      // Start with a small chunk, because there may be many subjects, most of them with little
      // traffic.
      int capacity =
          last == null ? FIRST_CHUNK_MESSAGES : Math.min(MAX_CHUNK_MESSAGES, 2 * last.size());
      TailChunk chunk = new TailChunk(this, message, capacity);
      TailChunk[] more = Arrays.copyOf(now, now.length + 1);
      more[now.length] = chunk;
      memory.add(chunk);
      chunks = more;
    } else {
      last.add(message);
    }
    bytes += TailChunk.bytes(message);
    memory.grow(TailChunk.bytes(message));
    while (bytes > memory.maxTailBytes()) {
      dropOldest();
    }
  }

  /** Removes the oldest chunk. The caller must hold the monitor of {@code memory}. */
  void dropOldest() {
    TailChunk[] now = chunks;
    chunks = now.length == 1 ? EMPTY : Arrays.copyOfRange(now, 1, now.length);
    bytes -= now[0].bytes();
    memory.remove(now[0]);
  }

  /** Removes all messages, because of a gap between them and the next message. */
  void reset() {
    synchronized (memory) {
      while (chunks.length > 0) {
        dropOldest();
      }
    }
  }

  /** Removes all messages and stops caching new messages. */
  void close() {
    synchronized (memory) {
      closed = true;
      reset();
    }
  }

  /**
   * Returns the first message whose ID is at least {@code id}.
   *
   * @return null if {@code id} is outside the cached range. The message must then be read from the
   *     store, unless {@code id} is above the head
   */
  @Nullable StoredMessage firstAtOrAfter(long id) {
    TailChunk[] now = chunks;
    if (now.length == 0 || id < now[0].firstId) {
      return null;
    }
    // Search from the last chunk, which is where caught-up subscriptions read.
    int at = now.length - 1;
    if (id < now[at].firstId) {
      int low = 0;
      while (at - low > 1) {
        int middle = (low + at) >>> 1;
        if (now[middle].firstId <= id) {
          low = middle;
        } else {
          at = middle;
        }
      }
      at = low;
    }
    StoredMessage message = now[at].firstAtOrAfter(id);
    return message == null && at + 1 < now.length ? now[at + 1].first() : message;
  }
}

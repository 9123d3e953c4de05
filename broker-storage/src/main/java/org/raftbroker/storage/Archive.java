package org.raftbroker.storage;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * The permanent storage of messages, shared by all nodes. Any thread; nothing here blocks. Futures
 * fail with {@link ArchiveException}, perhaps as the cause of another one, and complete on a thread
 * of the archive that dependent actions must not block.
 *
 * <p>Writing is idempotent: the same subject and id is always the same row with the same content,
 * so any node may write a message again at any time.
 */
public interface Archive extends AutoCloseable {
  /** Creates the storage of a new cluster unless it exists. No other method creates it. */
  CompletableFuture<Void> create();

  /**
   * Writes messages of any subjects. Completes when all of them can be read; after a failure, any
   * part of them may have been written. The archive limits how many writes are in progress at a
   * time.
   *
   * <p>The archive removes a message when it expires; one that has expired at {@code nowMillis} is
   * not written at all.
   *
   * @return a receipt for {@link #durability}: until that returns {@link Durability#DURABLE}, the
   *     archive can lose the messages
   */
  CompletableFuture<Receipt> write(List<StoredMessage> messages, long nowMillis);

  /** Returns whether a write would survive if the archive lost power now. Does not block. */
  Durability durability(Receipt receipt);

  /** When a write was acknowledged, by {@code System::nanoTime}, and after how many outages. */
  record Receipt(long nanos, long outages) {}

  enum Durability {
    /** A power failure could still lose it; ask again. */
    PENDING,
    DURABLE,
    /** A node of the archive failed before the write was durable: write it again. */
    LOST
  }

  /** Returns the message with this id; null if there is none (any more). */
  CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id);

  /**
   * Returns messages of one subject in id order.
   *
   * @param fromId first id wanted, at least 1; it need not exist
   * @param maxBytes stop once the frames add up to this many bytes; one message is returned even if
   *     it alone is larger
   */
  CompletableFuture<MessageRange> read(Subject subject, long fromId, long toId, int maxBytes);

  /**
   * Returns the lowest id up to {@code toId} whose message was published at or after {@code
   * timeMillis}; {@code toId} + 1 if there is none.
   */
  CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long toId, long timeMillis);

  /**
   * Removes messages permanently; may be called again for messages that are removed already.
   *
   * @param toId the last id to remove; no message up to it is ever read or written again
   * @param publishedByMillis a time by which all of them were published
   * @return up to which id they are removed: at least one partition further, or {@code toId}
   */
  CompletableFuture<Long> remove(Subject subject, long fromId, long toId, long publishedByMillis);

  @Override
  void close();
}

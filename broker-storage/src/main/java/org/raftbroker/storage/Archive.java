package org.raftbroker.storage;

import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.ToLongFunction;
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
  /** Most IDs that {@link #readIntact} searches without an index, which may be lost, too. */
  int EXHAUSTIVE_IDS = 16_384;

  /**
   * Writes messages of any subjects. Completes when all of them can be read; after a failure, any
   * part of them may have been written. The archive limits how many writes are in progress at a
   * time.
   *
   * <p>The archive keeps a message until {@link EvictedRange#keptUntilMillis}; one that has expired
   * at {@code nowMillis} is not written at all.
   *
   * @param startIds for each subject, an ID below which it is never read or removed again
   * @return a receipt for {@link #durability}: until that returns {@link Durability#DURABLE}, the
   *     archive can lose the messages
   */
  CompletableFuture<Receipt> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis);

  /**
   * Works like {@link #write} for messages that the archive should have had. It assumes nothing
   * about earlier writes, and overrides deletions from before {@code nowMillis}.
   */
  CompletableFuture<Receipt> rewrite(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis);

  /**
   * Returns why the archive keeps too few copies to replace the local ones; null if it does not.
   */
  @Nullable String replicationShortfall();

  /** Returns the log index up to which the archive claims to have a shard; empty if unknown. */
  CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation);

  /** Records a shard's checkpoint; empty requests a resynchronization. Needs feature level 3. */
  CompletableFuture<Void> setCheckpoint(int shard, Incarnation incarnation, OptionalLong logIndex);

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
   * Works like {@link #read}, but omits a message instead of failing with a {@link
   * DamagedMessageException}.
   */
  CompletableFuture<MessageRange> readIntact(Subject subject, long fromId, long toId, int maxBytes);

  /**
   * Returns the ID after the last message of a range that was published before {@code timeMillis};
   * {@code fromId} if there is none.
   */
  CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis);

  /**
   * Removes messages permanently; may be called again for messages that are removed already.
   *
   * @param toId the last id to remove; no message up to it is ever read or written again
   * @param isLast whether the subject has no later ID
   * @param writtenByMillis a time by which all of them were published or rewritten
   * @return up to which id they are removed: at least one partition further, or {@code toId}
   */
  CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis);

  @Override
  void close();
}

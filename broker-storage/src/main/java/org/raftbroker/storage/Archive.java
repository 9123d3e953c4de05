package org.raftbroker.storage;

import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * The permanent storage of messages, shared by all nodes. Thread-safe and non-blocking. Futures
 * fail with {@link ArchiveException}, possibly wrapped, and complete on an archive thread that
 * dependent actions must not block.
 *
 * <p>Writing is idempotent: the same subject and ID is always the same row with the same content,
 * so any node may write a message again at any time.
 */
public interface Archive extends AutoCloseable {
  /**
   * Maximum number of IDs that {@link #readIntact} searches exhaustively, in case index rows were
   * lost along with the messages.
   */
  int EXHAUSTIVE_IDS = 16_384;

  /**
   * Writes messages, which may belong to different subjects. Completes when all of them can be
   * read; after a failure, any subset may have been written. The archive limits how many writes are
   * in progress at a time.
   *
   * <p>The archive keeps a message until {@link EvictedRange#keptUntilMillis}. A message that has
   * expired at {@code nowMillis} is not written at all.
   *
   * @param startIds for each subject, an ID below which no message is ever read or removed again.
   *     Called only on the calling thread
   * @return a receipt for {@link #durability}: until that method returns {@link
   *     Durability#DURABLE}, the archive can lose the messages
   */
  CompletableFuture<Receipt> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis);

  /**
   * Works like {@link #write} for messages that the archive should already contain. It assumes
   * nothing about earlier writes, and overrides deletions made before {@code nowMillis}.
   */
  CompletableFuture<Receipt> rewrite(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis);

  /**
   * Returns an explanation if the archive's replication factor is too low to allow evicting local
   * copies, or null if it is sufficient.
   */
  @Nullable String replicationShortfall();

  /**
   * Returns the log index up to which a shard is archived, as recorded in the archive itself, or
   * empty if unknown.
   */
  CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation);

  /**
   * Records a shard's checkpoint. An empty value requests a resynchronization. Requires feature
   * level 3.
   */
  CompletableFuture<Void> setCheckpoint(int shard, Incarnation incarnation, OptionalLong logIndex);

  /**
   * Records a position, except for its {@code completeIndex}, which is the checkpoint. Must
   * complete before the position's messages are written. Requires feature level 4.
   */
  CompletableFuture<Void> setPosition(LogPosition position);

  /**
   * Returns the positions of all shards in all incarnations. Works before the node has joined a
   * cluster.
   *
   * @param archiveId the owner that the archive must have; empty to accept any owner
   */
  CompletableFuture<List<LogPosition>> positions(String archiveId);

  /** Returns whether a write would survive if the archive lost power now. Does not block. */
  Durability durability(Receipt receipt);

  /**
   * The time at which a write was acknowledged ({@code System::nanoTime}), and the outage count at
   * that time.
   */
  record Receipt(long nanos, long outages) {}

  enum Durability {
    /** A power failure could still lose the write. Check again later. */
    PENDING,
    DURABLE,
    /** An archive node failed before the write was durable. The write must be repeated. */
    LOST
  }

  /** Returns the message with this ID, or null if it does not exist. */
  CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id);

  /**
   * Returns messages of one subject in ID order.
   *
   * @param fromId the first ID to read, at least 1; it need not exist
   * @param maxBytes stop once the frames add up to this many bytes; one message is returned even if
   *     it alone is larger
   * @param size affects only the number of queries and the memory that they reserve
   */
  CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size);

  default CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes) {
    return read(subject, fromId, toId, maxBytes, RangeSize.UNKNOWN);
  }

  /**
   * Works like {@link #read}, but omits a message instead of failing with a {@link
   * DamagedMessageException}.
   */
  CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size);

  default CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes) {
    return readIntact(subject, fromId, toId, maxBytes, RangeSize.UNKNOWN);
  }

  /**
   * Searches an ID range for the last message published before {@code timeMillis}, and returns that
   * message's ID plus one. Returns {@code fromId} if there is no such message.
   */
  CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis);

  /**
   * Removes messages permanently. Idempotent.
   *
   * @param toId the last ID to remove; no message up to it is ever read or written again
   * @param isLast whether the subject has no later ID
   * @param writtenByMillis an upper bound on the times at which the messages were published or
   *     rewritten
   * @return the last removed ID. Each call removes at least one partition, or everything up to
   *     {@code toId}
   */
  CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis);

  @Override
  void close();
}

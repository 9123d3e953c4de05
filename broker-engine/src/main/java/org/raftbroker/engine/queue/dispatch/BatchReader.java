package org.raftbroker.engine.queue.dispatch;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.storage.MessageRange;

/**
 * Reads the next messages of a group's subjects, and assembles them into batches. If the next
 * message cannot be delivered, it is skipped or delayed instead. Confined to the dispatcher's
 * thread.
 */
final class BatchReader {
  /** Maximum batch size, so that a worker's memory usage is bounded by its concurrency. */
  private static final int MAX_BATCH_BYTES = 256 * 1024;

  /**
   * Maximum number of concurrent archive reads. Each read may return a message of the maximum size.
   */
  private static final int MAX_READS = 8;

  /** The assumed message size when a batch is read from the archive. */
  private static final int USUAL_BYTES = 1024;

  /** The number of messages at which one scan becomes cheaper than individual reads. */
  private static final int SCAN_THRESHOLD = 8;

  /** The backoff for a subject whose messages could not be read. */
  private static final long PAUSE_MILLIS = 500;

  /**
   * Once this many of a message's leases have ended without a settlement, the message is delivered
   * only to a worker that holds no other messages.
   */
  private static final int SUSPICIONS_TO_ISOLATE = 2;

  /**
   * The read-ahead size for a group with many subjects: enough for one small message that is
   * waiting to be dispatched.
   */
  private static final int MIN_AHEAD_BYTES = 512;

  private final LeaderTerm term;
  private final Cursors cursors;
  private final SubjectScheduler scheduler;
  private final MemoryBudget.Account payloads;
  private final MemoryBudget.Account archiveReads;
  private int reads;
  private boolean waitsForMemory;
  private boolean isFailing;

  BatchReader(
      LeaderTerm term,
      Cursors cursors,
      SubjectScheduler scheduler,
      MemoryBudget.Account payloads,
      MemoryBudget.Account archiveReads) {
    this.payloads = payloads;
    this.archiveReads = archiveReads;
    this.term = term;
    this.cursors = cursors;
    this.scheduler = scheduler;
  }

  boolean isFull() {
    return reads >= MAX_READS || waitsForMemory;
  }

  /** Allows retrying a read that was deferred for lack of memory. */
  void retry() {
    waitsForMemory = false;
  }

  /** Returns whether the node has memory for this group to read a message now. */
  boolean mayRead(SubjectQueue queue, long id) {
    return !payloads.isFull()
        && (!archiveReads.isFull() || term.shard.reads().isStoredLocally(queue.subject, id));
  }

  /** Charges a read to the memory budget until the dispatcher's thread consumes the result. */
  private CompletableFuture<MessageRange> counted(CompletableFuture<MessageRange> read) {
    boolean isLocal = read.isDone() && !read.isCompletedExceptionally();
    MemoryBudget.Account account = isLocal ? payloads : archiveReads;
    long bytes =
        isLocal
            ? read.join().messages().stream().mapToLong(message -> message.frame().length).sum()
            : NodeResources.ARCHIVE_READ_BYTES;
    account.add(bytes);
    term.when(read, (result, failure) -> account.add(-bytes));
    return read;
  }

  /**
   * Returns a message's frame for delivery to the group, stripping any resend header set by the
   * publisher.
   */
  byte[] frame(SubjectQueue queue, StoredMessage message) {
    byte[] frame = message.frame();
    return MessageFrame.headers(frame).containsKey(Group.RESENT_FROM)
            && resent(queue, message.id()) == null
        ? MessageFrame.decode(frame).toBuilder()
            .removeHeaders(Group.RESENT_FROM)
            .build()
            .toByteArray()
        : frame;
  }

  /** Returns whether the last read from the archive failed. */
  boolean isFailing() {
    return isFailing;
  }

  boolean isIdle() {
    return reads == 0;
  }

  /**
   * Returns the messages of the next batch, which have consecutive IDs, or an empty list if no
   * message can be delivered now.
   */
  List<StoredMessage> read(SubjectQueue queue, int maxSize, long nowMillis) {
    List<StoredMessage> batch = nextBatch(queue, maxSize, nowMillis);
    StoredMessage following = queue.ahead.first();
    if (following != null
        && !batch.isEmpty()
        && following.id() == batch.get(0).id() + batch.size()) {
      queue.learnSince(sinceMillis(following, nowMillis));
    }
    queue.ahead.trimTo(scheduler.mayReadAhead() ? ReadAhead.MAX_BYTES : MIN_AHEAD_BYTES);
    return batch;
  }

  /** Returns whether a message must go to a worker that holds no other message. */
  static boolean needsIsolation(SubjectQueue queue, long id) {
    return queue.cursor.isSuspect(id)
        && requireNonNull(queue.cursor.unsettled(id)).suspicions() >= SUSPICIONS_TO_ISOLATE;
  }

  private List<StoredMessage> nextBatch(SubjectQueue queue, int maxSize, long nowMillis) {
    SubjectQueue.Next next = queue.isBlocked() ? null : queue.next(nowMillis);
    if (next == null || next.dueMillis() > nowMillis) {
      return List.of();
    }
    if (!(next instanceof SubjectQueue.Delivery delivery)) {
      cursors.deferrals.runTimerWork((UnorderedQueue) queue, nowMillis);
      return List.of();
    }
    long id = delivery.id();
    if (!queue.hasStarted() && cursors.group().hasStartTime()) {
      await(
          queue,
          id,
          term.shard.local().firstIdNow(queue.subject, cursors.group().startMillis()),
          startId -> start(queue, startId));
      return List.of();
    }
    if (queue.isRemoved(id)) {
      skip(queue, id, queue.firstKeptId() - 1);
      return List.of();
    }
    StoredMessage first = message(queue, id);
    if (first == null) {
      load(queue, id);
      return List.of();
    }
    return isDeliverable(queue, first, nowMillis)
        ? batchFrom(queue, first, queue.cursor.isSuspect(first.id()) ? 1 : maxSize, nowMillis)
        : List.of();
  }

  /**
   * Commits a subject's start position before its first lease, because the next leader would reject
   * a lease on an unstarted cursor.
   */
  private void start(SubjectQueue queue, long startId) {
    queue.begin();
    skip(queue, 1, startId - 1);
    if (!queue.cursor.isStarted()) {
      // There is nothing to skip. A release starts the cursor without counting an attempt.
      cursors.advance(queue, Step.release(queue.subject, 1, 1, 0), applied -> {});
    }
    queue.awaitCommit();
  }

  /** Returns a message from memory or the store, and reads ahead if many small messages follow. */
  private @Nullable StoredMessage message(SubjectQueue queue, long id) {
    StoredMessage resent = resent(queue, id);
    StoredMessage known = resent != null ? resent : queue.ahead.take(id);
    if (known != null) {
      return known;
    }
    StoredMessage read = term.reader.message(queue.subject, id);
    if (read != null
        && queue.head() - id >= SCAN_THRESHOLD
        && read.frame().length <= ReadAhead.MAX_BYTES / SCAN_THRESHOLD
        && queue.ahead.isEmpty()
        && scheduler.mayReadAhead()) {
      // Limit the read-ahead to the subject's head, because reading further would need an iterator.
      long leftBytes = Math.min(queue.head() - id - 1, ReadAhead.MAX_BYTES) * read.frame().length;
      queue.ahead.replace(
          term.reader.stored(
              queue.subject,
              id + 1,
              (int) Math.min(leftBytes, ReadAhead.estimateFrameBytes(read))));
    }
    return read;
  }

  private @Nullable StoredMessage resent(SubjectQueue queue, long id) {
    return queue.cursor.mayBeResent(id)
        ? term.reader.resent(cursors.group(), queue.subject, id, id)
        : null;
  }

  /**
   * Reads one message from the store or the archive. Returns empty if it has expired or was
   * removed.
   */
  CompletableFuture<Optional<StoredMessage>> readOne(SubjectQueue queue, long id) {
    StoredMessage resent = resent(queue, id);
    return counted(
            resent != null
                ? completedFuture(new MessageRange(List.of(resent), id))
                : term.shard.local().readNow(queue.subject, id, 1))
        .thenApply(read -> read.messages().stream().filter(found -> found.id() == id).findFirst());
  }

  private boolean isDeliverable(SubjectQueue queue, StoredMessage first, long nowMillis) {
    long deliverAtMillis = MessageFrame.deliverAtMillis(first.frame());
    long sinceMillis = sinceMillis(first, nowMillis);
    if (first.isExpiredAt(nowMillis)) {
      skip(queue, first.id(), first.id());
    } else if (deliverAtMillis > nowMillis) {
      cursors.deferrals.delay(
          queue, first.id(), beforeExpiry(deliverAtMillis, first.expiresAtMillis()));
    } else if (queue.learnSince(sinceMillis) && scheduler.hasOlderWork(queue, sinceMillis)) {
      queue.ahead.putBack(first);
    } else if (cursors.group().isOrdered() && queue.hasUncommittedSkip()) {
      // Wait until the skip is committed, because the next leader would reject a lease that depends
      // on an uncommitted skip.
      queue.awaitCommit();
      queue.ahead.putBack(first);
    } else {
      return true;
    }
    return false;
  }

  private static long sinceMillis(StoredMessage message, long nowMillis) {
    return Math.min(MessageFrame.publishedAtMillis(message.frame()), nowMillis);
  }

  /**
   * Returns when to recheck a delayed message. The time is capped at the message's expiration, so
   * that an expired message does not block its subject.
   */
  static long beforeExpiry(long dueMillis, long expiresAtMillis) {
    return expiresAtMillis == 0 ? dueMillis : Math.min(dueMillis, expiresAtMillis);
  }

  private List<StoredMessage> batchFrom(
      SubjectQueue queue, StoredMessage first, int maxSize, long nowMillis) {
    List<StoredMessage> batch = new ArrayList<>(List.of(first));
    int bytes = first.frame().length;
    for (long id = first.id() + 1;
        batch.size() < maxSize
            && queue.mayGrant(id)
            && queue.dueMillis(id) <= nowMillis
            && !queue.wasPulled(id);
        id++) {
      StoredMessage message = message(queue, id);
      if (message == null
          || message.isExpiredAt(nowMillis)
          || MessageFrame.deliverAtMillis(message.frame()) > nowMillis
          || bytes + message.frame().length > MAX_BATCH_BYTES) {
        break;
      }
      batch.add(message);
      bytes += message.frame().length;
    }
    return batch;
  }

  /**
   * Determines whether an ID that is missing from the store belongs to an archived message or to a
   * gap in the IDs.
   */
  private void load(SubjectQueue queue, long id) {
    if (!mayRead(queue, id)) {
      waitsForMemory = true;
      return;
    }
    int batchBytes = 1 + USUAL_BYTES * (cursors.group().settings().getMaxBatchSize() - 1);
    int maxBytes =
        Math.min(
            MAX_BATCH_BYTES, batchBytes + (scheduler.mayReadAhead() ? ReadAhead.MAX_BYTES : 0));
    await(
        queue,
        id,
        counted(term.shard.local().readNow(queue.subject, id, maxBytes)),
        read -> {
          long foundId =
              read.messages().isEmpty() ? read.completeTo() + 1 : read.messages().get(0).id();
          skip(queue, id, foundId - 1);
          if (!read.messages().isEmpty()) {
            queue.ahead.replace(read.messages());
          } else if (foundId <= id) {
            queue.delay(id, term.millis() + PAUSE_MILLIS); // the store is still writing the entry
          }
        });
  }

  /** Blocks a subject until a read is complete, and then requeues it. */
  private <T> void await(SubjectQueue queue, long id, CompletableFuture<T> read, Consumer<T> then) {
    queue.block();
    reads++;
    term.when(
        read,
        (result, failure) -> {
          reads--;
          isFailing = result == null;
          queue.unblock();
          if (queue.isDropped()) {
            return; // an administrator moved the subject's cursor
          }
          if (result == null) {
            // Retry later without logging, because metrics and alerts already report archive
            // outages.
            queue.delay(id, term.millis() + PAUSE_MILLIS);
          } else {
            then.accept(result);
          }
          cursors.changed(queue);
        });
  }

  private void skip(SubjectQueue queue, long fromId, long toId) {
    // Check the store for a resent dead letter, which may not be reflected in the queue yet.
    StoredMessage resent =
        toId < fromId ? null : term.reader.resent(cursors.group(), queue.subject, fromId, toId);
    long lastId = resent == null ? toId : resent.id() - 1;
    if (lastId >= fromId) {
      cursors.advance(
          queue,
          Step.skip(queue.subject, fromId, lastId),
          applied -> {
            if (lastId > fromId) {
              cursors.deferrals.recheck(queue);
            }
          });
      queue.skipped();
    }
  }
}

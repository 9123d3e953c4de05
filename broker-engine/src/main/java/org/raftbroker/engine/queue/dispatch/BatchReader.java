package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Step;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;

/**
 * Reads the next messages of a group's subjects, and makes batches of them. If the next message
 * cannot be delivered, it skips or delays it instead. Only touched on the dispatcher's thread.
 */
final class BatchReader {
  /**
   * A batch ends before it exceeds this, so that a worker's memory follows from its concurrency.
   */
  private static final int MAX_BATCH_BYTES = 256 * 1024;

  /** Most reads of the archive at a time; each may return a message of the largest size. */
  private static final int MAX_READS = 8;

  /** The guess at a message's size when a batch is read from the archive. */
  private static final int USUAL_BYTES = 1024;

  /** From so many messages on, one scan of the store is cheaper than a read for each. */
  private static final int WORTH_A_SCAN = 8;

  /** For how long a subject rests after its messages could not be read. */
  private static final long PAUSE_MILLIS = 500;

  private final LeaderTerm term;
  private final Cursors cursors;
  private final SubjectScheduler scheduler;
  private final MemoryLimits limits;
  private int reads;

  BatchReader(LeaderTerm term, Cursors cursors, SubjectScheduler scheduler, MemoryLimits limits) {
    this.term = term;
    this.cursors = cursors;
    this.scheduler = scheduler;
    this.limits = limits;
  }

  boolean isFull() {
    return reads >= MAX_READS;
  }

  boolean isIdle() {
    return reads == 0;
  }

  /**
   * Returns the messages of the next batch, which have consecutive ids; empty if there is none now.
   */
  List<StoredMessage> read(SubjectQueue queue, long nowMillis) {
    List<StoredMessage> batch = nextBatch(queue, nowMillis);
    queue.spendCredit(Math.max(1, batch.size()));
    queue.ahead.trimTo(mayReadAhead() ? ReadAhead.MAX_BYTES : 0);
    return batch;
  }

  private List<StoredMessage> nextBatch(SubjectQueue queue, long nowMillis) {
    SubjectQueue.Next next = queue.isBlocked() ? null : queue.next(nowMillis);
    if (next == null || next.dueMillis() > nowMillis) {
      return List.of();
    }
    long startMillis = cursors.group().startMillis();
    if (!queue.hasBegun() && startMillis > 0) {
      await(
          queue,
          next.id(),
          term.shard.firstIdHere(queue.subject, startMillis),
          startId -> {
            queue.begin();
            skip(queue, 1, startId - 1);
          });
      return List.of();
    }
    if (!queue.ahead.isEmpty()) {
      queue.ahead.dropBefore(term.reader.firstId(queue.subject)); // purged since they were read
    }
    StoredMessage first = message(queue, next.id());
    if (first == null) {
      load(queue, next.id());
      return List.of();
    }
    return isDeliverable(queue, first, nowMillis) ? batchFrom(queue, first, nowMillis) : List.of();
  }

  /** Returns a message from memory or the store, and reads ahead if many small ones follow. */
  private @Nullable StoredMessage message(SubjectQueue queue, long id) {
    StoredMessage known = queue.ahead.take(id);
    if (known != null) {
      return known;
    }
    StoredMessage read = term.reader.message(queue.subject, id);
    if (read != null
        && queue.head() - id >= WORTH_A_SCAN
        && read.frame().length <= ReadAhead.MAX_BYTES / WORTH_A_SCAN
        && queue.ahead.isEmpty()
        && mayReadAhead()) {
      queue.ahead.replace(
          term.reader.stored(queue.subject, id + 1, ReadAhead.frameBytesLike(read)));
    }
    return read;
  }

  /**
   * Returns whether the group has so few subjects that they stay in memory, with their messages.
   */
  private boolean mayReadAhead() {
    return scheduler.size() <= limits.subjectsReadingAhead();
  }

  private boolean isDeliverable(SubjectQueue queue, StoredMessage first, long nowMillis) {
    long deliverAtMillis = MessageFrame.deliverAtMillis(first.frame());
    boolean isExpired = first.isExpiredAt(nowMillis);
    if (isExpired && !term.mayBeHeld(first)) {
      skip(queue, first.id(), first.id());
    } else if (!isExpired && deliverAtMillis > nowMillis) {
      queue.delay(first.id(), deliverAtMillis);
      // Only this queue knows the delays. If it were dropped before it has passed them all, the
      // next
      // one would begin again, and later messages might never have their turn.
      scheduler.resume(queue);
    } else if (term.mayBeHeld(first)) {
      scheduler.postpone(queue);
    } else {
      return true;
    }
    return false;
  }

  private List<StoredMessage> batchFrom(SubjectQueue queue, StoredMessage first, long nowMillis) {
    List<StoredMessage> batch = new ArrayList<>(List.of(first));
    int bytes = first.frame().length;
    for (long id = first.id() + 1;
        batch.size() < maxBatchSize() && queue.isFree(id) && queue.dueMillis(id) <= nowMillis;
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

  private int maxBatchSize() {
    return cursors.group().settings().getMaxBatchSize();
  }

  /** Finds out whether an id that the store lacks is in the archive, or begins a gap. */
  private void load(SubjectQueue queue, long id) {
    int batchBytes = 1 + USUAL_BYTES * (maxBatchSize() - 1);
    int maxBytes =
        Math.min(MAX_BATCH_BYTES, batchBytes + (mayReadAhead() ? ReadAhead.MAX_BYTES : 0));
    await(
        queue,
        id,
        term.shard.readHere(queue.subject, id, maxBytes),
        read -> {
          long foundId =
              read.messages().isEmpty() ? read.completeTo() + 1 : read.messages().get(0).id();
          if (foundId > id && mayBeHeldThoughRemoved(queue, id)) {
            scheduler.postpone(queue);
            return;
          }
          skip(queue, id, foundId - 1);
          if (!read.messages().isEmpty()) {
            queue.ahead.replace(read.messages());
          } else if (foundId <= id) {
            queue.delay(id, term.millis() + PAUSE_MILLIS); // the store is just writing the entry
          }
        });
  }

  /**
   * Returns whether a skip could let the next message overtake one that a worker of the previous
   * leader still processes.
   */
  private boolean mayBeHeldThoughRemoved(SubjectQueue queue, long id) {
    return term.isNew()
        && cursors.group().isOrdered()
        && !term.reader.isReserved(queue.subject, id);
  }

  /** Blocks a subject until a read is complete, and then lets it continue its turn. */
  private <T> void await(SubjectQueue queue, long id, CompletableFuture<T> read, Consumer<T> then) {
    queue.block();
    reads++;
    term.when(
        read,
        (result, failure) -> {
          reads--;
          queue.unblock();
          if (queue.isDropped()) {
            return; // an administrator has moved the subject
          }
          if (result == null) {
            // Metrics and alerts report an archive that is down.
            queue.delay(id, term.millis() + PAUSE_MILLIS);
          } else {
            then.accept(result);
          }
          scheduler.resume(queue);
          cursors.changed(queue);
        });
  }

  private void skip(SubjectQueue queue, long fromId, long toId) {
    if (toId >= fromId) {
      cursors.advance(queue, Step.skip(queue.subject, fromId, toId), applied -> {});
    }
  }
}

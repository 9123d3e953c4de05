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
 * One turn of a lane: reads its next messages and makes a run of them. If the next message cannot
 * be delivered, it skips or delays it instead. Only touched on the dispatcher's thread.
 */
record Turn(GroupQueue queue, Reign reign, Lane lane, long nowMillis) {
  /** A run ends before it exceeds this, so that a worker's memory follows from its concurrency. */
  private static final int MAX_RUN_BYTES = 256 * 1024;

  /** The guess at a message's size when a run is read from the archive. */
  private static final int USUAL_BYTES = 1024;

  /** From so many messages on, one scan of the store is cheaper than a read for each. */
  private static final int WORTH_A_SCAN = 8;

  /** For how long a lane rests after its messages could not be read. */
  private static final long PAUSE_MILLIS = 500;

  /** Returns the messages of the run, which have consecutive ids; empty if there is none now. */
  List<StoredMessage> take() {
    List<StoredMessage> run = nextRun();
    lane.credit = Math.max(0, lane.credit - Math.max(1, run.size()));
    lane.ahead.trimTo(mayReadAhead() ? ReadAhead.MAX_BYTES : 0);
    return run;
  }

  private List<StoredMessage> nextRun() {
    Lane.Next next = lane.isBlocked ? null : lane.next(nowMillis);
    if (next == null || next.dueMillis() > nowMillis) {
      return List.of();
    }
    if (!lane.hasBegun && queue.group().startMillis() > 0) {
      await(
          next.id(),
          reign.shard.firstIdHere(lane.subject, queue.group().startMillis()),
          startId -> {
            lane.hasBegun = true;
            skip(1, startId - 1);
          });
      return List.of();
    }
    if (!lane.ahead.isEmpty()) {
      lane.ahead.dropBefore(reign.reader.firstId(lane.subject)); // purged since they were read
    }
    StoredMessage first = message(next.id());
    if (first == null) {
      load(next.id());
      return List.of();
    }
    return isDeliverable(first) ? runFrom(first) : List.of();
  }

  /** Returns a message from memory or the store, and reads ahead if many small ones follow. */
  private @Nullable StoredMessage message(long id) {
    StoredMessage known = lane.ahead.take(id);
    if (known != null) {
      return known;
    }
    StoredMessage read = reign.reader.message(lane.subject, id);
    if (read != null
        && lane.head - id >= WORTH_A_SCAN
        && read.frame().length <= ReadAhead.MAX_BYTES / WORTH_A_SCAN
        && lane.ahead.isEmpty()
        && mayReadAhead()) {
      lane.ahead.replace(reign.reader.stored(lane.subject, id + 1, ReadAhead.frameBytesLike(read)));
    }
    return read;
  }

  /** Returns whether the group has so few lanes that they stay in memory, with their messages. */
  private boolean mayReadAhead() {
    return queue.agenda.size() <= reign.maxLanesAhead();
  }

  private boolean isDeliverable(StoredMessage first) {
    long deliverAtMillis = MessageFrame.deliverAtMillis(first.frame());
    if (first.isExpiredAt(nowMillis)) {
      skip(first.id(), first.id());
    } else if (deliverAtMillis > nowMillis) {
      lane.delay(first.id(), deliverAtMillis);
      // Only this lane knows the delays. If it were dropped before it has passed them all, the next
      // one would begin again, and later messages might never have their turn.
      queue.agenda.resume(lane);
    } else if (reign.mayBeHeld(first)) {
      queue.agenda.postpone(lane);
    } else {
      return true;
    }
    return false;
  }

  private List<StoredMessage> runFrom(StoredMessage first) {
    List<StoredMessage> run = new ArrayList<>(List.of(first));
    int bytes = first.frame().length;
    for (long id = first.id() + 1;
        run.size() < queue.group().settings().getMaxBatchSize()
            && lane.isFree(id)
            && lane.dueMillis(id) <= nowMillis;
        id++) {
      StoredMessage message = message(id);
      if (message == null
          || message.isExpiredAt(nowMillis)
          || MessageFrame.deliverAtMillis(message.frame()) > nowMillis
          || bytes + message.frame().length > MAX_RUN_BYTES) {
        break;
      }
      run.add(message);
      bytes += message.frame().length;
    }
    return run;
  }

  /** Finds out whether an id that the store lacks is in the archive, or begins a gap. */
  private void load(long id) {
    int runBytes = 1 + USUAL_BYTES * (queue.group().settings().getMaxBatchSize() - 1);
    int maxBytes = Math.min(MAX_RUN_BYTES, runBytes + (mayReadAhead() ? ReadAhead.MAX_BYTES : 0));
    await(
        id,
        reign.shard.readHere(lane.subject, id, maxBytes),
        read -> {
          long foundId =
              read.messages().isEmpty() ? read.completeTo() + 1 : read.messages().get(0).id();
          skip(id, foundId - 1);
          if (!read.messages().isEmpty()) {
            lane.ahead.replace(read.messages());
          } else if (foundId <= id) {
            lane.delay(id, nowMillis + PAUSE_MILLIS); // the store is just writing the entry
          }
        });
  }

  /** Blocks the lane until a read is complete, and then lets it continue its turn. */
  private <T> void await(long id, CompletableFuture<T> read, Consumer<T> then) {
    lane.isBlocked = true;
    lane.unfinished++;
    queue.reads++;
    reign.when(
        read,
        (result, failure) -> {
          queue.reads--;
          lane.unfinished--;
          if (!queue.agenda.has(lane)) {
            return; // an administrator has moved the subject
          }
          lane.isBlocked = false;
          if (result == null) {
            lane.delay(
                id,
                reign.millis() + PAUSE_MILLIS); // metrics and alerts report an archive that is down
          } else {
            then.accept(result);
          }
          queue.agenda.resume(lane);
          queue.wake();
        });
  }

  private void skip(long fromId, long toId) {
    if (toId >= fromId) {
      queue.propose(lane, Step.skip(lane.subject, fromId, toId), applied -> {});
    }
  }
}

package org.raftbroker.raft.read;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.MessageReader;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.SubjectState;

/**
 * Serves a shard's reads from the local replica, without failing over to other replicas. Messages
 * come from the local store, or from the archive if they were evicted. Reads that need the latest
 * state first wait for the leader's commit index to be applied.
 */
public final class LocalReplica implements ShardQueries {

  /** The reasons with which a skipped ID can be reported. */
  private static final Set<Reason> NO_MESSAGE =
      Set.of(Reason.ID_NOT_PUBLISHED, Reason.ID_RESERVED, Reason.MESSAGE_REMOVED);

  private final int number;
  private final DiskReads disk;
  private final ReplicatedLog log;
  private final ShardReader reader;
  private final ReadBarrier barrier;
  private final ArchiveReads archive;
  private final LongSupplier clockMillis;

  public LocalReplica(
      int number,
      ReplicatedLog log,
      ShardReader reader,
      ReadContext context,
      Supplier<Tenants> tenants) {
    this.number = number;
    this.log = log;
    this.reader = reader;
    this.clockMillis = context.clockMillis();
    this.disk = new DiskReads(context.diskThreads(), tenants);
    this.barrier = new ReadBarrier(number, log, context);
    this.archive = new ArchiveReads(reader, disk, barrier, context);
  }

  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return find(subject, id)
        .exceptionallyCompose(why ->
            // If the ID is above the local head, this replica may be stale, so retry after a
            // read barrier. Lower IDs need no barrier, because a message never changes; a
            // lagging replica may
            // only still have one that was just removed.
            BrokerException.reasonOf(why) == Reason.ID_NOT_PUBLISHED
                ? readBarrier().thenCompose(done -> find(subject, id))
                : CompletableFuture.failedFuture(why))
        .exceptionallyCompose(why -> explainSkipped(subject, id, why))
        .thenApply(this::unexpired);
  }

  /** Fails with the given error, but with a better text if a recovery has skipped the ID. */
  private CompletableFuture<StoredMessage> explainSkipped(Subject subject, long id, Throwable why) {
    Reason reason = BrokerException.reasonOf(why);
    if (reason == null
        || !NO_MESSAGE.contains(reason)
        || reader.ifServed(store -> store.retention().recoveries().isEmpty()).orElse(true)) {
      return CompletableFuture.failedFuture(why);
    }
    return disk.read(subject, () -> SubjectBounds.read(reader, subject).skippedBy(id))
        .thenCompose(lost ->
            CompletableFuture.failedFuture(
                lost.<Throwable>map(
                        history -> new BrokerException(reason, history.describe(subject, id)))
                    .orElse(why)));
  }

  /** Returns the message, or fails with the reason why this replica does not have it. */
  private CompletableFuture<StoredMessage> find(Subject subject, long id) {
    StoredMessage inMemory;
    try {
      inMemory = reader.messageInMemory(subject, id);
      if (inMemory == null) { // the lookup needed no disk, so the head is cached too
        long head = reader.head(subject);
        if (id > head) {
          return notPublished(subject, id, head);
        }
      }
    } catch (StoreException e) {
      return CompletableFuture.failedFuture(DiskReads.stopped(e));
    } catch (BrokerException rejection) {
      return CompletableFuture.failedFuture(rejection);
    }
    return inMemory == null || inMemory.equals(MessageReader.NOT_IN_MEMORY)
        ? disk.compose(subject, () -> findOnDisk(subject, id))
        : CompletableFuture.completedFuture(inMemory);
  }

  private CompletableFuture<StoredMessage> findOnDisk(Subject subject, long id) {
    // Read the head first. A message that is applied later is above this head, so it cannot be
    // mistaken for an expired message.
    long head = reader.head(subject);
    StoredMessage message = reader.message(subject, id);
    if (message != null) {
      return CompletableFuture.completedFuture(message);
    }
    if (id > head) {
      return notPublished(subject, id, head);
    }
    if (id >= reader.firstId(subject) && id <= reader.evictedId(subject)) {
      return archived(subject, id);
    }
    throw notFoundError(subject, id);
  }

  /**
   * Returns the error for an unpublished ID as a failed future. It is not thrown, because polling
   * clients trigger it routinely.
   */
  private static CompletableFuture<StoredMessage> notPublished(
      Subject subject, long id, long head) {
    String why = which(subject, id) + " is not published; the highest id so far is " + head;
    return CompletableFuture.failedFuture(
        new BrokerException(Reason.ID_NOT_PUBLISHED, why).wrapped());
  }

  private static String which(Subject subject, long id) {
    return "message " + id + " of \"" + subject + "\"";
  }

  private CompletableFuture<StoredMessage> archived(Subject subject, long id) {
    return archive
        .message(subject, id)
        .thenCompose(found ->
            found == null
                ? disk.read(
                    subject,
                    () -> {
                      throw notFoundError(subject, id);
                    })
                : CompletableFuture.completedFuture(found));
  }

  private BrokerException notFoundError(Subject subject, long id) {
    EvictedRange range = reader.evictedRange(subject, id);
    // The first ID must reflect every removal whose rows were already gone.
    long firstId = reader.consistently(subject, view -> view.firstId(subject));
    if (id < firstId) {
      return new BrokerException(
          Reason.MESSAGE_REMOVED,
          String.format(
              "%s was removed by a purge or a limit; the first retained ID is %s",
              which(subject, id), firstId));
    }
    if (range != null && range.isSkipped()) {
      return new BrokerException(
          Reason.MESSAGE_REMOVED, which(subject, id) + " was lost, and an operator has skipped it");
    }
    return reader.isReserved(subject, id)
        ? new BrokerException(
            Reason.ID_RESERVED,
            "ID " + id + " of \"" + subject + "\" was reserved; it has no message")
        : expired(which(subject, id));
  }

  private StoredMessage unexpired(StoredMessage message) {
    if (message.isExpiredAt(clockMillis.getAsLong())) {
      throw expired(which(message.subject(), message.id()));
    }
    return message;
  }

  private static BrokerException expired(String which) {
    return new BrokerException(Reason.MESSAGE_EXPIRED, which + " has expired");
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    return disk.compose(subject, () -> readNow(subject, fromId, maxBytes))
        .thenCompose(run ->
            run.isShortOf(knownHead)
                ? caughtUp(subject, fromId, maxBytes, knownHead)
                : CompletableFuture.completedFuture(run));
  }

  private CompletableFuture<MessageRange> caughtUp(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    return readBarrier()
        .thenCompose(done -> disk.compose(subject, () -> readNow(subject, fromId, maxBytes)))
        .thenApply(run -> {
          if (run.isShortOf(knownHead)) {
            throw new BrokerException(
                Reason.REPLICA_UNAVAILABLE,
                String.format(
                    "this replica of shard %s has lost messages and is being rebuilt;"
                        + " retry on another node",
                    number));
          }
          return run;
        });
  }

  /**
   * Like {@link #read}, but on the calling thread. The future is already complete unless the
   * messages must be read from the archive.
   *
   * @throws StoreException if the replica cannot be read
   */
  public CompletableFuture<MessageRange> readNow(Subject subject, long fromId, int maxBytes) {
    long keptFrom = Math.max(fromId, reader.firstId(subject));
    if (keptFrom > reader.evictedId(subject)) {
      MessageRange run = readStore(subject, keptFrom, maxBytes);
      // Recheck the evicted ID, because messages that were evicted during the read are missing from
      // the result.
      if (keptFrom > reader.evictedId(subject)) {
        return CompletableFuture.completedFuture(run);
      }
    }
    return archive
        .read(subject, keptFrom, maxBytes)
        .thenCompose(read ->
            read.messages().isEmpty()
                ? disk.compose(subject, () -> readNow(subject, read.completeTo() + 1, maxBytes))
                : CompletableFuture.completedFuture(read));
  }

  private MessageRange readStore(Subject subject, long fromId, int maxBytes) {
    // Read the head before the messages: a message that is applied in between then falls above
    // completeTo, and does not appear to be missing. The state may be null, because retention may
    // have deleted the subject.
    SubjectState state = reader.subject(subject);
    long head =
        state == null
            ? reader.consistently(subject, view -> headOrFloor(view, subject))
            : state.lastId();
    List<StoredMessage> messages = reader.read(subject, fromId, maxBytes);
    long bytes = 0;
    for (StoredMessage message : messages) {
      bytes += message.frame().length;
    }
    return new MessageRange(messages, bytes < maxBytes ? head : messages.getLast().id());
  }

  /** Needs a consistent view, because the ID floor can pass the head once the subject exists. */
  private static long headOrFloor(ShardReader view, Subject subject) {
    SubjectState state = view.subject(subject);
    return state == null ? view.retention().floor(subject) : state.lastId();
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    CompletableFuture<Void> ready =
        upToDate ? readBarrier() : CompletableFuture.completedFuture(null);
    return ready.thenCompose(done -> disk.read(subject, () -> SubjectBounds.read(reader, subject)));
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    return readBarrier()
        .thenCompose(done -> disk.compose(subject, () -> searchByTime(subject, timeMillis)));
  }

  /**
   * Finds the first ID at or after the given time in the replica's applied state. Runs on the
   * calling thread.
   */
  public CompletableFuture<Long> firstIdNow(Subject subject, long timeMillis) {
    return timeMillis == 0
        ? CompletableFuture.completedFuture(1L)
        : searchByTime(subject, timeMillis);
  }

  private CompletableFuture<Long> searchByTime(Subject subject, long timeMillis) {
    SubjectState state = reader.subject(subject);
    if (state != null && state.head().millis() < timeMillis) {
      return CompletableFuture.completedFuture(state.lastId() + 1);
    }
    long inStore = reader.firstIdAtOrAfter(subject, timeMillis);
    long evictedId = reader.evictedId(subject);
    return evictedId < reader.firstId(subject)
            || isFirstInStoreBefore(subject, evictedId, timeMillis)
        ? CompletableFuture.completedFuture(inStore)
        : archive
            .firstIdAtOrAfter(subject, evictedId, timeMillis)
            .thenCompose(id -> nextMessageId(subject, id, evictedId))
            .thenApply(id -> id <= evictedId ? id : Math.max(id, inStore))
            .thenApply(id -> Math.max(id, reader.firstId(subject)));
  }

  /**
   * Returns the first evicted ID from {@code fromId} on that has a message or has lost it, or an ID
   * above {@code evictedId} if there is none.
   */
  private CompletableFuture<Long> nextMessageId(Subject subject, long fromId, long evictedId) {
    if (fromId > evictedId) {
      return CompletableFuture.completedFuture(fromId);
    }
    return disk.compose(subject, () -> readNow(subject, fromId, 1))
        .thenApply(read ->
            Math.min(
                evictedId + 1,
                read.messages().isEmpty() ? Long.MAX_VALUE : read.messages().get(0).id()))
        .exceptionallyCompose(failure ->
            BrokerException.reasonOf(failure) == Reason.MESSAGE_LOST
                ? CompletableFuture.completedFuture(fromId)
                : CompletableFuture.failedFuture(failure));
  }

  /**
   * Returns whether the store's first message is older than {@code timeMillis}. Publish times never
   * decrease within a subject, so all archived messages are then older, too.
   */
  private boolean isFirstInStoreBefore(Subject subject, long evictedId, long timeMillis) {
    List<StoredMessage> first = reader.read(subject, evictedId + 1, 1);
    return !first.isEmpty() && MessageFrame.publishedAtMillis(first.get(0).frame()) < timeMillis;
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    return readBarrier().thenCompose(done -> disk.read(subject, () -> described(subject)));
  }

  private @Nullable KnownSubject described(Subject subject) {
    return reader
        .consistently(
            subject,
            view ->
                Optional.ofNullable(view.subject(subject))
                    .map(state -> new KnownSubject(subject, state, view.settings(subject))))
        .orElse(null);
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    return disk.list(prefix, () -> reader.subjects(prefix, afterName, limit));
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    return disk.read(subject, () -> reader.limits(subject));
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    return now(reader::archive);
  }

  /** Runs a read that never accesses the disk. */
  private static <T> CompletableFuture<T> now(Supplier<T> read) {
    try {
      return CompletableFuture.completedFuture(read.get());
    } catch (StoreException e) {
      return CompletableFuture.failedFuture(DiskReads.stopped(e));
    } catch (BrokerException rejection) {
      return CompletableFuture.failedFuture(rejection);
    }
  }

  @Override
  public CompletableFuture<RaftState> raftState() {
    return now(log::raftState);
  }

  /**
   * Returns the most recent loss detected by a read since the last call, or null if there is none.
   */
  public @Nullable LostRange takeLoss() {
    return archive.takeLoss();
  }

  @Override
  public CompletableFuture<Void> readBarrier() {
    return barrier.await();
  }
}

package org.raftbroker.raft.archive;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command.MarkArchived;
import org.raftbroker.raft.command.Command.MarkRemoved;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.SubjectState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves one shard's backlog to the archive, oldest first, while this node leads the shard. It
 * writes messages to the archive and, once they are durable there, subjects to the catalog. Then it
 * appends an entry to the log, which makes every replica delete what was moved. It also removes
 * messages from the archive that a purge or a limit made unreadable. Only touched on one thread,
 * which it blocks.
 *
 * <p>Nothing that it remembers is essential. The starting point is part of the shard's state, and
 * what a step writes depends only on the log, so any node can repeat it, any number of times. A
 * step may therefore stop anywhere, and two leaders may work at the same time for a moment.
 */
final class ShardArchiver {
  enum Result {
    /** Another node leads the shard. */
    NOT_LEADING,
    /** There is nothing to do now. */
    IDLE,
    /** Everything in the backlog was written. */
    CAUGHT_UP,
    /** More is waiting. */
    MORE
  }

  /** Heap of a run and its last message in an unsettled step, without the subject's name. */
  private static final int RUN_BYTES = 250;

  /** Most subjects from which one step removes messages. */
  private static final int MAX_REMOVALS = 256;

  /** Each removal scans a partition, so more at a time would delay reads. */
  private static final int CONCURRENT_REMOVALS = 16;

  /** How soon an idle shard notices that the catalog has lost transactions. */
  private static final long CATALOG_CHECK_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final Logger log = LoggerFactory.getLogger(ShardArchiver.class);

  /** Most bytes that one read of the store holds in addition to the step's messages. */
  private static final long MAX_READ_BYTES = 1024 * 1024;

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final Archive archive;
  private final Catalog catalog;
  private final ShardOpening opening;
  private final ArchiveConfig config;
  private final long maxUnsettledBytes;
  private final LongSupplier clockMillis;
  private final ArchiveObserver observer;

  // Steps that are written but not settled yet, oldest first. The next leader writes them again.
  private final Deque<Written> written = new ArrayDeque<>();

  // After a split, both halves have the same backlog, and each archives its own subjects.
  private HashRange range = HashRange.ALL;

  private long nextCatalogCheckNanos = System.nanoTime();
  private long nextRemovalNanos = System.nanoTime();

  /** A subject's newest message in a step. */
  private record LastMessage(long id, int checksum) {
    static LastMessage of(StoredMessage message) {
      return new LastMessage(message.id(), MessageFrame.checksum(message.frame()));
    }
  }

  /** What one step wrote to the archive: the log entries after one index, up to another. */
  private record Written(
      long afterIndex,
      long upToIndex,
      List<BacklogRange> runs,
      Map<Subject, LastMessage> lastMessages,
      int messages,
      long bytes,
      long heapBytes,
      long startNanos,
      Receipt receipt) {}

  /**
   * @param maxUnsettledBytes heap, in all shards together, for steps that wait until the archive
   *     has fsynced them; the last one may exceed it
   */
  ShardArchiver(
      ReplicatedShard shard,
      Archive archive,
      Catalog catalog,
      ArchiveConfig config,
      long maxUnsettledBytes,
      boolean recover,
      LongSupplier clockMillis,
      ArchiveObserver observer) {
    this.shard = shard;
    this.reader = shard.reader();
    this.archive = archive;
    this.catalog = catalog;
    this.opening = new ShardOpening(shard, archive, catalog, recover);
    this.config = config;
    this.maxUnsettledBytes = maxUnsettledBytes;
    this.clockMillis = clockMillis;
    this.observer = observer;
  }

  /** Does one step; throws an {@link ArchiveException} if the archive or the catalog fails. */
  Result step() throws InterruptedException {
    if (!shard.leads()) {
      written.clear();
      return Result.NOT_LEADING;
    }
    ArchiveState state = reader.archive();
    if (!state.open()) {
      opening.open();
      return Result.MORE;
    }
    if (!range.equals(reader.split().range())) {
      range = reader.split().range();
      written.clear(); // these steps may have subjects of the other half
    }
    checkCatalog(state);
    boolean settled = settle(state);
    Result moved = settled ? Result.MORE : write(state.archivedIndex());
    return remove() ? Result.MORE : moved;
  }

  private void checkCatalog(ArchiveState state) {
    if (System.nanoTime() - nextCatalogCheckNanos < 0) {
      return;
    }
    if (catalog.resynchronize(
        shard.number(), state, clockMillis.getAsLong(), new CatalogPages(reader))) {
      log.atInfo()
          .addKeyValue("shard", shard.number())
          .addKeyValue("archivedIndex", state.archivedIndex())
          .log("catalog was behind the log and has been resynchronized");
    }
    nextCatalogCheckNanos = System.nanoTime() + CATALOG_CHECK_NANOS;
  }

  /** Writes the next part of the backlog to the archive. */
  private Result write(long archivedIndex) throws InterruptedException {
    Written last = written.peekLast();
    if (written.stream().mapToLong(Written::heapBytes).sum()
        >= maxUnsettledBytes / shard.range().modulus()) {
      return Result.IDLE;
    }
    long afterIndex = last == null ? archivedIndex : last.upToIndex;
    List<BacklogRange> runs =
        reader.backlog(afterIndex, config.maxStepMessages(), config.maxStepBytes());
    if (runs.isEmpty()) {
      return Result.IDLE;
    }
    long startNanos = System.nanoTime();
    List<BacklogRange> joined =
        BacklogRange.joined(runs.stream().filter(run -> range.contains(run.subject())).toList());
    List<StoredMessage> messages = new ArrayList<>();
    for (BacklogRange run : joined) {
      if (run.messages() > 0 && !read(run, messages)) {
        return Result.MORE;
      }
    }
    Receipt receipt =
        await(
            archive.write(
                messages.stream().filter(this::isKept).toList(), clockMillis.getAsLong()));
    Map<Subject, LastMessage> lastMessages = new HashMap<>();
    messages.forEach(message -> lastMessages.put(message.subject(), LastMessage.of(message)));
    long bytes = joined.stream().mapToLong(BacklogRange::bytes).sum();
    written.add(
        new Written(
            afterIndex,
            runs.get(runs.size() - 1).logIndex(),
            joined,
            lastMessages,
            messages.size(),
            bytes,
            joined.stream().mapToLong(run -> RUN_BYTES + run.subject().name().length()).sum(),
            startNanos,
            receipt));
    boolean full =
        runs.stream().mapToLong(run -> Math.max(1, run.messages())).sum()
                >= config.maxStepMessages()
            || runs.stream().mapToLong(BacklogRange::bytes).sum() >= config.maxStepBytes();
    return full ? Result.MORE : Result.CAUGHT_UP;
  }

  /**
   * Records the oldest written step in the catalog, and makes every replica delete what it moved.
   * Waits until the archive can no longer lose the step.
   *
   * @return false if no step can be settled now
   */
  private boolean settle(ArchiveState state) throws InterruptedException {
    Written step = written.peek();
    if (step == null) {
      return false;
    }
    Durability durability = archive.durability(step.receipt);
    if (durability == Durability.LOST || step.afterIndex != state.archivedIndex()) {
      written.clear(); // write again, unless another leader has done it
      return true;
    }
    if (durability == Durability.PENDING) {
      return false;
    }
    ArchiveStep recorded = recorded(state, step);
    if (reader.archive().archivedIndex() != state.archivedIndex()) {
      written.clear();
      return true; // another leader did this step, so our sums are wrong
    }
    nextCatalogCheckNanos = System.nanoTime(); // stays due if the catalog rejects the step
    catalog.record(recorded);
    nextCatalogCheckNanos += CATALOG_CHECK_NANOS;
    Proposals.propose(shard, new MarkArchived(step.upToIndex));
    written.remove();
    observer.onArchived(
        shard.number(), step.messages, step.bytes, System.nanoTime() - step.startNanos);
    return true;
  }

  private boolean isKept(StoredMessage message) {
    return message.id() >= reader.firstId(message.subject());
  }

  /** Removes a batch of unreadable messages from the archive; returns whether more are waiting. */
  private boolean remove() throws InterruptedException {
    if (System.nanoTime() - nextRemovalNanos < 0) {
      return false;
    }
    List<KnownSubject> page = reader.removalsDue(MAX_REMOVALS);
    List<KnownSubject> due =
        page.stream()
            .filter(known -> known.state().kept().removedId() < lastRemovableId(known))
            .toList();
    List<CompletableFuture<Long>> removals = new ArrayList<>();
    List<MarkRemoved> marks = new ArrayList<>();
    boolean hasMore = !due.isEmpty() && page.size() == MAX_REMOVALS;
    for (int i = 0; i < due.size(); i++) {
      while (removals.size() < Math.min(due.size(), i + CONCURRENT_REMOVALS)) {
        removals.add(startRemoval(due.get(removals.size())));
      }
      long upToId = await(removals.get(i));
      marks.add(new MarkRemoved(due.get(i).subject(), upToId));
      hasMore |= upToId < lastRemovableId(due.get(i));
    }
    Proposals.proposeAll(shard, marks);
    // The pause lets one tombstone cover many messages of a busy subject.
    nextRemovalNanos = System.nanoTime() + (hasMore ? 0 : config.interval().toNanos());
    return hasMore;
  }

  private CompletableFuture<Long> startRemoval(KnownSubject due) {
    return archive.remove(
        due.subject(),
        due.state().kept().removedId() + 1,
        lastRemovableId(due),
        reader.lastTimeMillis());
  }

  /** Leaves out messages that are not archived yet, because they may still be written. */
  private static long lastRemovableId(KnownSubject known) {
    return Math.min(known.state().firstId() - 1, known.state().archivedId());
  }

  /** Reads the messages of a run; returns false if another leader has moved them meanwhile. */
  private boolean read(BacklogRange run, List<StoredMessage> messages) {
    long nextId = run.fromId();
    long bytesLeft = run.bytes();
    while (nextId <= run.toId()) {
      long wantedId = nextId;
      int maxBytes = (int) Math.min(bytesLeft, MAX_READ_BYTES);
      for (StoredMessage message : reader.stored(run.subject(), nextId, maxBytes)) {
        if (message.id() != nextId || nextId > run.toId()) {
          break;
        }
        messages.add(message);
        bytesLeft -= message.frame().length;
        nextId++;
      }
      if (nextId == wantedId) {
        if (reader.archivedId(run.subject()) >= wantedId) {
          return false;
        }
        throw new IllegalStateException(
            String.format(
                "message %s of \"%s\" is in the archive backlog but not in the store",
                wantedId, run.subject()));
      }
    }
    return true;
  }

  /** Waits for a result of the archive. */
  static <T extends @Nullable Object> T await(CompletableFuture<T> answer)
      throws InterruptedException {
    try {
      return answer.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof ArchiveException failure) {
        throw new ArchiveException(String.valueOf(failure.getMessage()), failure);
      }
      throw new IllegalStateException("the archive failed unexpectedly", e.getCause());
    }
  }

  private ArchiveStep recorded(ArchiveState state, Written step) {
    Map<Subject, List<BacklogRange>> runsBySubject = new LinkedHashMap<>();
    List<ReservedRange> reserved = new ArrayList<>();
    for (BacklogRange run : step.runs) {
      runsBySubject.computeIfAbsent(run.subject(), s -> new ArrayList<>()).add(run);
      if (run.isReserved()) {
        reserved.add(reservedUpTo(run));
      }
    }
    List<ArchivedSubject> subjects = new ArrayList<>();
    runsBySubject.forEach(
        (subject, runs) -> subjects.add(archived(subject, runs, step.lastMessages.get(subject))));
    return new ArchiveStep(
        shard.number(),
        state.incarnation(),
        step.afterIndex,
        step.upToIndex,
        subjects,
        reserved,
        reader.archive().backlogMessages() - step.messages,
        clockMillis.getAsLong());
  }

  /** Returns a subject as it is after these runs were archived. */
  private ArchivedSubject archived(
      Subject subject, List<BacklogRange> runs, @Nullable LastMessage last) {
    SubjectState before = reader.subject(subject);
    if (before == null) {
      throw new IllegalStateException(
          "\"" + subject + "\" is in the archive backlog but not in the store");
    }
    return new ArchivedSubject(
        subject,
        before.lastId(),
        runs.stream().mapToLong(BacklogRange::toId).reduce(before.archivedId(), Math::max),
        last == null ? 0 : last.id(),
        last == null ? 0 : last.checksum(),
        before.archived().messages() + runs.stream().mapToLong(BacklogRange::messages).sum(),
        before.archived().bytes() + runs.stream().mapToLong(BacklogRange::bytes).sum(),
        before.firstId(),
        before.createdAtMillis(),
        reader.settings(subject));
  }

  /** Returns the whole reserved run whose newest part is this one, so that it stays one row. */
  private ReservedRange reservedUpTo(BacklogRange run) {
    ReservedRange whole = reader.reservedRange(run.subject(), run.fromId());
    return new ReservedRange(
        run.subject(), whole == null ? run.fromId() : whole.fromId(), run.toId());
  }
}

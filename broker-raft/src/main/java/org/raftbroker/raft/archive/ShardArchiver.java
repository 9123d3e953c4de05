package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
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
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.ShardPhase;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies one shard's backlog to the archive, oldest first. It writes messages to the archive and,
 * once they are durable, writes the subject metadata to the catalog. It then records its progress
 * in the log; below feature level 3, this entry also deletes the local copies. It also deletes the
 * archived copies of messages that were removed by a purge or a limit. An instance is used for one
 * leadership term, on one thread. Its methods block.
 *
 * <p>Its in-memory state is disposable. The starting point is part of the shard's state, and the
 * data written by each archiving step depends only on the log. Any node can therefore safely repeat
 * a step. A step may be interrupted at any point, and two leaders may briefly run concurrently.
 */
final class ShardArchiver {
  /**
   * Heap usage per ID range while its batch waits to become durable. Includes the record of the
   * range's last message, but not the subject name.
   */
  private static final int RUN_BYTES = 250;

  /** Maximum number of subjects per removal batch. A batch costs about two log entries. */
  private static final int MAX_REMOVALS = 4_096;

  /** The pause after a pass of several batches, most of whose subjects await the next snapshot. */
  private static final Duration LONG_PASS_PAUSE = Duration.ofSeconds(5);

  /**
   * The time limit for starting removals in one batch, because archiving waits for the batch to
   * finish.
   */
  private static final long REMOVAL_STEP_NANOS = TimeUnit.SECONDS.toNanos(3);

  /**
   * Maximum number of concurrent removals. Each removal scans a partition, so higher concurrency
   * would delay reads.
   */
  private static final int CONCURRENT_REMOVALS = 16;

  /** The interval at which an idle shard checks whether the catalog has lost transactions. */
  private static final long CATALOG_CHECK_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final Logger log = LoggerFactory.getLogger(ShardArchiver.class);

  /** The page size when searching the backlog for its next message. */
  private static final int SEARCH_RUNS = 256;

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final Archive archive;
  private final Catalog catalog;
  private final ArchiveContext context;
  private final Resynchronizer resynchronizer;
  private final Evictor evictor;
  private final Runnable onRemoved;
  private final ArchiveConfig config;
  private final HashRange range;

  // Batches that are written to the archive but not yet recorded in the log, oldest first. After a
  // failover, the next leader rewrites them.
  private final Deque<Written> written = new ArrayDeque<>();

  private long nextCatalogCheckNanos;
  private long nextRemovalNanos;
  private boolean protectsBackups;
  private long snapshotMillis;

  // The subject after which the next removal batch starts. Without this cursor, busy subjects,
  // which always have removals pending, would starve the other subjects.
  private @Nullable SubjectState removalCursor;

  /** A subject's newest message in a batch. */
  private record LastMessage(long id, int checksum) {
    static LastMessage of(StoredMessage message) {
      return new LastMessage(message.id(), MessageFrame.checksum(message.frame()));
    }
  }

  /** A batch that was written to the archive, covering a range of log entries. */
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
   * @param onRemoved is told that messages were removed from the archive, or that none are due
   */
  ShardArchiver(
      ReplicatedShard shard,
      ArchiveContext context,
      Resynchronizer resynchronizer,
      Evictor evictor,
      Runnable onRemoved) {
    this.evictor = evictor;
    this.onRemoved = onRemoved;
    this.shard = shard;
    this.reader = shard.reader();
    this.context = context;
    this.nextCatalogCheckNanos = context.nanoTime();
    this.nextRemovalNanos = context.nanoTime();
    this.archive = context.archive();
    this.catalog = context.catalog();
    this.config = context.config();
    this.resynchronizer = resynchronizer;
    this.range = reader.split().range();
  }

  /**
   * Runs one archiving step; throws an {@link ArchiveException} if the archive or the catalog
   * fails.
   */
  StepResult step() throws InterruptedException {
    ArchiveState state = reader.archive();
    if (!state.open()) {
      return open();
    }
    if (state.archivedIndex() < 0
        && !isTiered()
        && shard.writer().isRaisingTo(ShardPhase.INITIALIZED_LEVEL)) {
      // Postpone archiving until this new cluster has raised its feature level. At the higher
      // level, nodes keep their local copies of archived messages.
      return StepResult.IDLE;
    }
    checkCatalog(state);
    boolean settled = settle(state);
    StepResult moved = settled ? StepResult.MORE : write(state.archivedIndex());
    return remove() ? StepResult.MORE : moved;
  }

  /** Returns whether the catalog has recently confirmed that this cluster owns the shard. */
  boolean isOwner() {
    return context.nanoTime() - nextCatalogCheckNanos < 0;
  }

  private StepResult open() throws InterruptedException {
    ShardOpening opening = new ShardOpening(shard, context);
    if (shard.admission().awaitsArchiveInitialization()) {
      opening.open();
    } else if (context.ownership().isEnabledEverywhere()) {
      opening.enable();
    }
    return StepResult.IDLE;
  }

  private boolean isTiered() {
    return reader.archive().isTiered(reader.level());
  }

  private boolean isForgotten(Subject subject) {
    return range.contains(subject)
        && reader.subject(subject) == null
        && reader.split().range().equals(range);
  }

  private void checkCatalog(ArchiveState state) {
    if (context.nanoTime() - nextCatalogCheckNanos < 0) {
      return;
    }
    String archiveId = context.ownership().archiveId();
    boolean isUnclaimed = !archiveId.isEmpty() && !catalog.isClaimedBy(archiveId);
    if (catalog.resynchronize(
        shard.number(),
        range,
        state,
        context.nowMillis(),
        recoveryPointMillis(state.archivedIndex()),
        new CatalogPages(reader),
        this::isForgotten)) {
      log.atInfo()
          .addKeyValue("shard", shard.number())
          .addKeyValue("archivedIndex", state.archivedIndex())
          .log("catalog was behind the log and has been resynchronized");
    }
    // Claim the databases last, so that the resynchronization can reject another cluster's rows
    // first.
    if (isUnclaimed) {
      catalog.claim(archiveId);
    }
    nextCatalogCheckNanos = context.nanoTime() + CATALOG_CHECK_NANOS;
  }

  /** Writes the next part of the backlog to the archive. */
  private StepResult write(long archivedIndex) {
    Written last = written.peekLast();
    long heapBytes = context.batchBytes() / shard.range().modulus();
    long stepBytes = Math.min(config.maxStepBytes(), heapBytes / 3);
    // The rest of the budget is for batches that are waiting for the archive to fsync.
    if (written.stream().mapToLong(Written::heapBytes).sum() >= heapBytes - stepBytes) {
      return StepResult.IDLE;
    }
    long afterIndex = last == null ? archivedIndex : last.upToIndex;
    List<BacklogRange> runs = reader.backlog(afterIndex, config.maxStepMessages(), stepBytes);
    if (runs.isEmpty()) {
      return StepResult.IDLE;
    }
    long startNanos = context.nanoTime();
    List<BacklogRange> joined =
        BacklogRange.joined(runs.stream().filter(run -> range.contains(run.subject())).toList());
    List<StoredMessage> messages = new ArrayList<>();
    Map<BacklogRange, List<StoredMessage>> prefetched = reader.prefetchBacklog(joined);
    for (BacklogRange run : joined) {
      if (prefetched.containsKey(run)) {
        messages.addAll(prefetched.get(run));
      } else if (run.messages() > 0 && !read(run, messages)) {
        return StepResult.MORE;
      }
    }
    long upToIndex = runs.getLast().logIndex();
    List<StoredMessage> kept = messages.stream().filter(this::isKept).toList();
    // At every level, this also waits until the last entry is fully applied. Otherwise, the catalog
    // could receive a subject's cached state from before that entry.
    long recoveryPointMillis = recoveryPointMillis(upToIndex);
    if (isTiered()) {
      resynchronizer.check();
      resynchronizer.beforeWrite(upToIndex, recoveryPointMillis);
    }
    Receipt receipt =
        ArchiveException.join(
            archive.write(kept, subject -> startId(reader, subject), context.nowMillis()));
    if (isTiered()) {
      resynchronizer.onWritten(upToIndex, kept);
    }
    evictor.onWritten(joined);
    Map<Subject, LastMessage> lastMessages = new HashMap<>();
    messages.forEach(message -> lastMessages.put(message.subject(), LastMessage.of(message)));
    long bytes = joined.stream().mapToLong(BacklogRange::bytes).sum();
    written.add(
        new Written(
            afterIndex,
            upToIndex,
            joined,
            lastMessages,
            (int) joined.stream().mapToLong(BacklogRange::messages).sum(),
            bytes,
            joined.stream().mapToLong(run -> RUN_BYTES + run.subject().name().length()).sum(),
            startNanos,
            receipt));
    boolean full =
        runs.stream().mapToLong(run -> Math.max(1, run.messages())).sum()
                >= config.maxStepMessages()
            || runs.stream().mapToLong(BacklogRange::bytes).sum() >= stepBytes;
    return full ? StepResult.MORE : StepResult.CAUGHT_UP;
  }

  /**
   * Records the oldest written batch in the catalog and in the log, once it is durable in the
   * archive.
   *
   * @return false if no batch can be recorded now
   */
  private boolean settle(ArchiveState state) throws InterruptedException {
    Written step = written.peek();
    if (step == null) {
      return false;
    }
    Durability durability = archive.durability(step.receipt);
    if (durability == Durability.LOST || step.afterIndex != state.archivedIndex()) {
      // Discard the batches so that they are rewritten, unless another leader has already archived
      // them.
      written.clear();
      return true;
    }
    if (durability == Durability.PENDING) {
      return false;
    }
    ArchiveStep recorded = recorded(state, step);
    if (reader.archive().archivedIndex() != state.archivedIndex()) {
      written.clear();
      return true; // another leader archived this batch, so our totals are stale
    }
    nextCatalogCheckNanos =
        context.nanoTime(); // the check stays due if the catalog rejects the batch
    catalog.record(recorded);
    nextCatalogCheckNanos += CATALOG_CHECK_NANOS;
    context.proposals(shard).propose(Command.markArchived(step.upToIndex));
    written.remove();
    context
        .observer()
        .onArchived(
            shard.number(), step.messages, step.bytes, context.nanoTime() - step.startNanos);
    return true;
  }

  /** Returns the lowest ID at which a subject's archive reads and removals can start. */
  static long startId(ShardReader reader, Subject subject) {
    SubjectState state = reader.subject(subject);
    return state == null ? 1 : state.archiveRemovedId() + 1;
  }

  private boolean isKept(StoredMessage message) {
    return defersRemovals() || message.id() >= reader.firstId(message.subject());
  }

  /** See {@link SubjectState#defersRemovals}. */
  private boolean defersRemovals() {
    return !LegacyFormat.IMMEDIATE_REMOVALS.appliesAt(reader.level());
  }

  /**
   * Removes a batch of logically deleted messages from the archive. Returns whether more removals
   * are pending.
   */
  private boolean remove() throws InterruptedException {
    if (context.nanoTime() - nextRemovalNanos < 0) {
      return false;
    }
    long windowStartMillis = context.nowMillis() - config.backupWindow().toMillis();
    protectsBackups = context.lastBackupMillis().getAsLong() > windowStartMillis;
    snapshotMillis = context.snapshotMillis().applyAsLong(shard.number());
    List<KnownSubject> page =
        reader.archiveRemovalsDue(
            removalCursor, protectsBackups ? windowStartMillis : Long.MAX_VALUE, MAX_REMOVALS);
    List<KnownSubject> due =
        page.stream()
            .filter(known -> known.state().archiveRemovedId() < lastRemovableId(known))
            .toList();
    List<CompletableFuture<Long>> removals = new ArrayList<>();
    List<Command> marks = new ArrayList<>();

    boolean hasMore = page.size() == MAX_REMOVALS;
    SubjectState nextCursor = hasMore ? page.get(MAX_REMOVALS - 1).state() : null;
    long deadlineNanos = context.nanoTime() + REMOVAL_STEP_NANOS;
    due.stream().limit(CONCURRENT_REMOVALS).forEach(known -> removals.add(startRemoval(known)));
    for (int i = 0; i < removals.size(); i++) {

      long upToId = ArchiveException.join(removals.get(i));
      marks.add(Command.markRemoved(due.get(i).subject(), upToId));
      hasMore |= upToId < lastRemovableId(due.get(i));
      if (removals.size() < due.size() && context.nanoTime() - deadlineNanos < 0) {
        removals.add(startRemoval(due.get(removals.size())));
      }
    }
    if (removals.size() < due.size()) {
      hasMore = true;
      nextCursor = due.get(removals.size() - 1).state();
    }
    context.proposals(shard).proposeAll(marks);
    if (!marks.isEmpty() || (page.isEmpty() && removalCursor == null)) {
      onRemoved.run();
    }
    // Pause between passes, so that one tombstone covers many messages of a busy subject.
    Duration pause = removalCursor == null ? config.interval() : LONG_PASS_PAUSE;
    nextRemovalNanos = context.nanoTime() + (hasMore ? 0 : pause.toNanos());
    removalCursor = nextCursor;
    return hasMore;
  }

  private CompletableFuture<Long> startRemoval(KnownSubject due) {
    return archive.remove(
        due.subject(),
        due.state().archiveRemovedId() + 1,
        lastRemovableId(due),
        lastRemovableId(due) == due.state().lastId(),
        Math.max(reader.lastTimeMillis(), context.nowMillis()));
  }

  /**
   * Returns the last removable ID, excluding messages that may still be written or that a restore
   * depends on.
   */
  private long lastRemovableId(KnownSubject known) {
    SubjectState state = known.state();
    SubjectState.Hold hold = state.hold();
    long lastId = Math.min(state.firstId() - 1, state.archivedId());
    if (hold.toId() == 0 || !(protectsBackups || state.defersRemovals())) {
      return lastId;
    }
    return state.defersRemovals() && hold.sinceMillis() >= snapshotMillis
        ? 0
        : Math.min(lastId, hold.toId());
  }

  /**
   * Reads the messages in a backlog range. Returns false if another leader has archived and evicted
   * them in the meantime.
   */
  private boolean read(BacklogRange run, List<StoredMessage> messages) {
    List<StoredMessage> found =
        reader.stored(run.subject(), run.fromId(), run.toId(), Integer.MAX_VALUE);
    messages.addAll(found);
    // Tolerate missing messages at feature level 3 and above, where messages can expire or be
    // purged while still in the backlog.
    if (LocalBatch.size(found) == run.bytes() || isTiered()) {
      return true;
    }
    if (reader.evictedId(run.subject()) >= run.fromId()) {
      return false;
    }
    throw new IllegalStateException(
        String.format(
            "messages %s to %s of \"%s\" are in the archive backlog, but some are missing from the"
                + " store",
            run.fromId(), run.toId(), run.subject()));
  }

  private ArchiveStep recorded(ArchiveState state, Written step) {
    Map<Subject, List<BacklogRange>> runsBySubject = new LinkedHashMap<>();
    List<ReservedRange> reserved = new ArrayList<>();
    List<Subject> forgotten = new ArrayList<>();
    for (BacklogRange run : step.runs) {
      if (run.isForgotten()) {
        forgotten.add(run.subject());
        continue;
      }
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
        forgotten,
        subjects,
        reserved,
        reader.archive().backlogMessages() - step.messages,
        context.nowMillis(),
        recoveryPointMillis(step.upToIndex));
  }

  /**
   * Returns the archive's recovery point: the log time just before the first message after the
   * given log index.
   */
  private long recoveryPointMillis(long archivedIndex) {
    // Read the log time before the backlog, because the backlog keeps growing. The given entry may
    // be in the backlog already while it is still being applied.
    long lastTimeMillis = reader.consistently(ShardReader::lastTimeMillis);
    for (long index = archivedIndex; ; ) {
      List<BacklogRange> runs = reader.backlog(index, SEARCH_RUNS, Long.MAX_VALUE);
      OptionalLong nextMillis = BacklogRange.firstPublishMillis(runs, reader);
      if (nextMillis.isPresent() || runs.isEmpty()) {
        return nextMillis.orElse(lastTimeMillis + 1) - 1;
      }
      index = runs.getLast().logIndex();
    }
  }

  /** Returns a subject's state after the given backlog ranges are archived. */
  private ArchivedSubject archived(
      Subject subject, List<BacklogRange> runs, @Nullable LastMessage last) {
    SubjectState before = reader.subject(subject);
    if (before == null) {
      throw new IllegalStateException(
          "\"" + subject + "\" is in the archive backlog but not in the store");
    }
    SubjectState after = before;
    for (BacklogRange run : runs) {
      after = after.withArchived(run);
    }
    KnownSubject known = new KnownSubject(subject, after, reader.settings(subject));
    return last == null
        ? CatalogPages.toRow(known, reader.retention(), 0, 0)
        : CatalogPages.toRow(known, reader.retention(), last.id(), last.checksum());
  }

  /**
   * Returns the entire reserved range that ends with the given backlog range, so that it is stored
   * as one row.
   */
  private ReservedRange reservedUpTo(BacklogRange run) {
    ReservedRange whole = reader.reservedRange(run.subject(), run.fromId());
    return new ReservedRange(
        run.subject(), whole == null ? run.fromId() : whole.fromId(), run.toId());
  }
}

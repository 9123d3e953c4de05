package org.raftbroker.raft.archive;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveQuery;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects that the archive is behind a shard's log, and backfills it from the local copies. The
 * same scan populates a new archive and detects lost evicted messages.
 *
 * <p>The archive stores a checkpoint, which the {@link ShardArchiver} writes with each step. If the
 * checkpoint is missing or older than the log's archived index, the scan verifies all local copies
 * and evicted ranges, and repeats removals. The checkpoint is rewritten only after a scan that
 * leaves nothing missing, so a new leader rescans rather than overlooking a loss.
 *
 * <p>An instance is used for one leadership term, on one thread. Its methods block.
 */
final class Resynchronizer {
  private static final Logger log = LoggerFactory.getLogger(Resynchronizer.class);

  private static final long CHECK_NANOS = TimeUnit.SECONDS.toNanos(5);
  private static final int MAX_LOST_RANGES = 1_000;
  private static final int SUBJECTS_PER_STEP = 1_000;
  private static final int CONCURRENT_READS = 16;
  private static final int READ_BYTES = 512 * 1024;

  private enum Phase {
    IN_SYNC,
    LOCAL_COPIES,
    EVICTED_RANGES,
    REMOVED_MESSAGES,
    /**
     * The scan is complete, but either its repair writes are not durable yet or some messages are
     * still missing.
     */
    CONFIRMING
  }

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final ArchiveContext context;
  private final Archive archive;

  private Phase phase = Phase.IN_SYNC;
  private SubjectCursor subjects;
  private RemovalRepair removals;
  private long nextId;
  // A batch that was read but not yet verified, because the archive failed.
  private @Nullable LocalBatch pending;
  // The next ID to read for each subject whose evicted ranges are being checked.
  private final Map<Subject, Long> reading = new LinkedHashMap<>();
  private final List<LostRange> lost = new ArrayList<>();
  private long unlistedLostMessages;
  private long verifiedBytes;
  private long copiedBytes;

  private long nextCheckNanos;
  private long writtenIndex = -1;
  // A sample message that the archive has acknowledged. Reading it back detects a truncated message
  // table, which the checkpoint alone would not reveal.
  private @Nullable MessageId sample;
  // The receipts of the oldest and newest repair writes that may not be durable yet.
  private @Nullable Receipt firstRepair;
  private @Nullable Receipt lastRepair;

  private record MessageId(Subject subject, long id) {}

  Resynchronizer(ReplicatedShard shard, ArchiveContext context) {
    this.shard = shard;
    this.reader = shard.reader();
    this.context = context;
    this.nextCheckNanos = context.nanoTime();
    this.archive = context.archive();
    this.subjects = new SubjectCursor(reader);
    this.removals = new RemovalRepair(reader, context);
  }

  ArchiveStatus status() {
    boolean isWalking = phase != Phase.IN_SYNC && (phase != Phase.CONFIRMING || lost.isEmpty());
    return new ArchiveStatus(
        shard.number(),
        isWalking ? new ArchiveStatus.Progress(verifiedBytes, copiedBytes) : null,
        lost,
        unlistedLostMessages + lost.stream().mapToLong(LostRange::messages).sum());
  }

  /**
   * Starts a scan if the archive is behind. Must be called before a new checkpoint hides the gap.
   */
  void check() {
    if (phase != Phase.IN_SYNC) {
      if (lacksSample()) {
        start();
      }
      return;
    }
    ArchiveState state = reader.archive();
    OptionalLong checkpoint =
        ArchiveException.join(archive.checkpoint(shard.number(), state.incarnation()));
    if (checkpoint.isEmpty() || checkpoint.getAsLong() < state.archivedIndex() || lacksSample()) {
      start();
    }
    nextCheckNanos = context.nanoTime() + CHECK_NANOS;
  }

  private boolean lacksSample() {
    MessageId expected = sample;
    return expected != null
        && reader.split().range().contains(expected.subject)
        && ArchiveException.join(archive.readIntact(expected.subject, expected.id, expected.id, 1))
            .messages()
            .isEmpty()
        && isLive(reader.message(expected.subject, expected.id));
  }

  /**
   * Chooses the sample message that an idle shard reads back to check the archive. Uses the next
   * subject that still has a local copy of an archived message.
   */
  private void chooseSample() {
    if (subjects.current() == null) {
      subjects = new SubjectCursor(reader);
    }
    for (int i = 0; i < SUBJECTS_PER_STEP && sample == null; i++) {
      KnownSubject known = subjects.current();
      if (known == null) {
        return;
      }
      subjects.advance();
      long id = Math.min(known.state().archivedId(), known.state().head().messageId());
      if (id > known.state().removableId()) {
        sample = new MessageId(known.subject(), id);
      }
    }
  }

  private boolean isLive(@Nullable StoredMessage local) {
    return local != null && !local.isExpiredAt(context.nowMillis());
  }

  /**
   * Records in the archive how far the log has come, so that an older copy of the log can never
   * overwrite the messages.
   */
  void beforeWrite(long upToIndex, long logMillis) {
    if (!LegacyFormat.NO_LOG_POSITION.appliesAt(reader.level())) {
      ArchiveException.join(
          archive.setPosition(
              new LogPosition(
                  shard.number(),
                  reader.archive().incarnation().number(),
                  upToIndex,
                  logMillis,
                  OptionalLong.empty(),
                  reader.retention().skippedIds())));
    }
  }

  /** Records that the archiver has written the backlog up to a log index. */
  void onWritten(long upToIndex, List<StoredMessage> messages) {
    writtenIndex = Math.max(writtenIndex, upToIndex);
    if (!messages.isEmpty()) {
      sample = new MessageId(messages.get(0).subject(), messages.get(0).id());
    }
    if (phase == Phase.IN_SYNC) {
      setCheckpoint(OptionalLong.of(writtenIndex));
    }
  }

  private void setCheckpoint(OptionalLong logIndex) {
    ArchiveException.join(
        archive.setCheckpoint(shard.number(), reader.archive().incarnation(), logIndex));
  }

  private void start() {
    beforeWrite(Math.max(writtenIndex, reader.archive().archivedIndex()), reader.lastTimeMillis());
    setCheckpoint(OptionalLong.empty());
    log.atInfo().addKeyValue("shard", shard.number()).log("resynchronizing the archive");
    begin(Phase.LOCAL_COPIES);
    sample = null;
    firstRepair = null;
    verifiedBytes = 0;
    copiedBytes = 0;
  }

  private void begin(Phase next) {
    phase = next;
    subjects = new SubjectCursor(reader);
    nextId = 1;
    pending = null;
    if (next == Phase.EVICTED_RANGES) {
      reading.clear();
      lost.clear();
      unlistedLostMessages = 0;
    }
  }

  /**
   * Compares local copies with the archive, and rewrites the missing messages.
   *
   * @return whether the archive already contained all messages in the batch
   */
  boolean verify(LocalBatch batch) {
    // Take the timestamp before reading the first IDs, so that a later purge's delete overrides the
    // repair.
    long nowMillis = context.nowMillis();
    List<StoredMessage> missing =
        batch.missingFrom(archive, nowMillis).stream()
            .filter(message -> message.id() >= reader.firstId(message.subject()))
            .toList();
    if (missing.isEmpty()) {
      return true;
    }
    if (phase == Phase.IN_SYNC || phase == Phase.CONFIRMING) {
      start(); // more messages are probably missing
    }
    lastRepair =
        ArchiveException.join(
            archive.rewrite(missing, subject -> ShardArchiver.startId(reader, subject), nowMillis));
    firstRepair = Objects.requireNonNullElse(firstRepair, lastRepair);
    copiedBytes += LocalBatch.size(missing);
    return false;
  }

  /**
   * Returns whether all data currently readable from the archive is durable, including a previous
   * leader's repairs.
   */
  boolean areRepairsDurable() {
    if (lastRepair == null || archive.durability(lastRepair) == Durability.LOST) {
      lastRepair =
          ArchiveException.join(archive.write(List.of(), subject -> 1, context.nowMillis()));
    }
    return archive.durability(lastRepair) == Durability.DURABLE;
  }

  /**
   * Runs one resynchronization step.
   *
   * @param mayRemove whether messages may be deleted from the archive; true only if no restored
   *     cluster can still need them
   */
  StepResult step(boolean mayRemove) throws InterruptedException {
    return switch (phase) {
      case IN_SYNC -> {
        if (context.nanoTime() - nextCheckNanos >= 0) {
          chooseSample();
          check();
          sample = null;
        }
        yield phase == Phase.IN_SYNC ? StepResult.IDLE : StepResult.MORE;
      }
      case LOCAL_COPIES -> compareLocalCopies();
      case EVICTED_RANGES -> compareEvictedRanges();
      case REMOVED_MESSAGES -> {
        if (!mayRemove) {
          yield StepResult.IDLE;
        }
        if (!removals.step()) {
          begin(Phase.CONFIRMING);
        }
        yield StepResult.MORE;
      }
      case CONFIRMING -> confirm();
    };
  }

  private StepResult compareLocalCopies() {
    if (pending == null) {
      pending = nextBatch();
    }
    var _ = verify(pending);
    verifiedBytes += pending.bytes();
    pending = null;
    if (subjects.current() == null) {
      begin(Phase.EVICTED_RANGES);
    }
    return StepResult.MORE;
  }

  private LocalBatch nextBatch() {
    LocalBatch batch = new LocalBatch(reader);
    for (int i = 0; i < SUBJECTS_PER_STEP && !batch.isFull(); i++) {
      KnownSubject known = subjects.current();
      if (known == null) {
        break;
      }
      SubjectState state = known.state();
      long fromId = Math.max(nextId, state.removableId() + 1);
      long toId = state.stored().messages() == 0 ? 0 : state.lastId();
      nextId = fromId <= toId ? batch.add(known.subject(), fromId, toId) + 1 : fromId;
      if (nextId > toId) {
        subjects.advance();
        nextId = 1;
      }
    }
    return batch;
  }

  private StepResult compareEvictedRanges() throws InterruptedException {
    for (int i = 0; i < SUBJECTS_PER_STEP && reading.size() < CONCURRENT_READS; i++) {
      KnownSubject known = subjects.current();
      if (known == null) {
        break;
      }
      if (known.state().firstId() <= known.state().evictedId()) {
        reading.put(known.subject(), known.state().firstId());
      }
      subjects.advance();
    }
    long nowMillis = context.nowMillis();
    Map<ArchiveQuery, CompletableFuture<MessageRange>> reads = new LinkedHashMap<>();
    reading.forEach((subject, id) -> {
      ArchiveQuery query =
          ArchiveQuery.from(reader, subject, Math.max(id, reader.firstId(subject)), nowMillis);
      reads.put(query, read(query));
    });
    List<Command> records = new ArrayList<>();
    List<ArchiveQuery> unchecked = new ArrayList<>();
    Map<ArchiveQuery, MessageRange> responses = new LinkedHashMap<>();
    reads.forEach((query, read) -> responses.put(query, ArchiveException.join(read)));
    responses.forEach((query, response) -> {
      SubjectState state = reader.subject(query.subject());
      if (state != null && state.isUnchecked(query.fromId())) {
        records.add(record(query, response));
        unchecked.add(query);
      }
    });
    context.proposals(shard).proposeAll(records);
    if (isArchiveIncomplete()) {
      unchecked.forEach(
          responses::remove); // read again, to list the losses that were just recorded
    }
    responses.forEach(this::continueAfter);
    if (reading.isEmpty() && subjects.current() == null) {
      removals = new RemovalRepair(reader, context);
      begin(Phase.REMOVED_MESSAGES);
    }
    return StepResult.MORE;
  }

  private CompletableFuture<MessageRange> read(ArchiveQuery query) {
    return query.expected().isEmpty()
        ? CompletableFuture.completedFuture(new MessageRange(List.of(), query.toId()))
        : readSized(query.sized(reader, READ_BYTES));
  }

  private CompletableFuture<MessageRange> readSized(ArchiveQuery.Sized sized) {
    ArchiveQuery query = sized.query();
    return archive.readIntact(
        query.subject(), query.fromId(), query.toId(), READ_BYTES, sized.size());
  }

  /**
   * Returns a command that records which of the queried IDs exist in the archive. A missing message
   * may have expired or been lost. Its ID stays readable, in case a repair restores the message. If
   * a restore found the archive behind, the newest missing messages count as lost.
   */
  private Command record(ArchiveQuery query, MessageRange response) {
    List<EvictedRange> ranges = new ArrayList<>();
    long id = query.fromId();
    for (StoredMessage message : response.messages()) {
      if (MessageFrame.previousId(message.frame()) >= id) {
        EvictedRange.unknown(id, message.id() - 1).appendTo(ranges);
      }
      EvictedRange.withExactTtl(message).appendTo(ranges);
      id = message.id() + 1;
    }
    if (isArchiveIncomplete()) {
      ranges.addAll(
          EvictedRange.required(
              id, response.completeTo(), from -> reader.nextReservedRange(query.subject(), from)));
    } else if (id <= response.completeTo()) {
      EvictedRange.unknown(id, response.completeTo()).appendTo(ranges);
    }
    return Command.evict(query.subject(), query.fromId(), response.completeTo(), ranges);
  }

  private boolean isArchiveIncomplete() {
    return reader.retention().recoveries().stream().anyMatch(Recovery::isArchiveIncomplete);
  }

  private void continueAfter(ArchiveQuery query, MessageRange response) {
    verifiedBytes += LocalBatch.size(response.messages());
    for (LostRange range : query.lost(response, context.nowMillis())) {
      if (query.followsGap(range.fromId())) {
        // Read again from this exact ID, because such a read does not depend on an index row.
        reading.put(query.subject(), range.fromId());
        return;
      }
      if (lost.size() < MAX_LOST_RANGES) {
        lost.add(range);
      } else {
        unlistedLostMessages += range.messages();
      }
    }
    if (response.completeTo() < reader.evictedId(query.subject())) {
      reading.put(query.subject(), response.completeTo() + 1);
    } else {
      reading.remove(query.subject());
    }
  }

  private StepResult confirm() {
    Durability repairs = firstRepair == null ? Durability.DURABLE : archive.durability(firstRepair);
    if (repairs == Durability.LOST) {
      start();
      return StepResult.MORE;
    }
    boolean hadLosses = !lost.isEmpty();
    if ((firstRepair != null && !areRepairsDurable()) || !isNothingLost()) {
      return StepResult.IDLE;
    }
    if (hadLosses) {
      // Scan again. The list of losses may have been incomplete, and further losses may have gone
      // undetected while there was no checkpoint.
      start();
      return StepResult.MORE;
    }
    setCheckpoint(OptionalLong.of(Math.max(writtenIndex, reader.archive().archivedIndex())));
    phase = Phase.IN_SYNC;
    log.atInfo()
        .addKeyValue("shard", shard.number())
        .addKeyValue("verifiedBytes", verifiedBytes)
        .addKeyValue("copiedBytes", copiedBytes)
        .log("archive is in sync");
    return StepResult.IDLE;
  }

  /**
   * Removes the lost ranges that have since been repaired, purged or skipped. Returns true if no
   * lost ranges remain.
   */
  private boolean isNothingLost() {
    if (!lost.isEmpty() && context.nanoTime() - nextCheckNanos >= 0) {
      List<LostRange> left = lost.stream().map(this::stillLost).flatMap(Optional::stream).toList();
      lost.clear();
      lost.addAll(left);
      nextCheckNanos = context.nanoTime() + CHECK_NANOS;
    }
    return lost.isEmpty();
  }

  /**
   * Trims a lost range so that it starts at the first message that is still missing. Returns empty
   * if no message is missing.
   */
  private Optional<LostRange> stillLost(LostRange range) {
    Subject subject = range.subject();
    long id = Math.max(range.fromId(), reader.firstId(subject));
    while (id <= Math.min(range.toId(), reader.evictedId(subject))) {
      ArchiveQuery query =
          ArchiveQuery.from(reader, subject, id, context.nowMillis()).upTo(range.toId());
      MessageRange response = ArchiveException.join(read(query));
      List<LostRange> found = query.lost(response, context.nowMillis());
      if (!found.isEmpty()) {
        return Optional.of(new LostRange(subject, found.get(0).fromId(), range.toId()));
      }
      id = response.completeTo() + 1;
    }
    return Optional.empty();
  }
}

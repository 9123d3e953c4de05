package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;

/**
 * Evicts archived messages from the nodes' disks, but only after reading each message back from the
 * archive. It makes passes over the subjects that have local copies, and evicts their oldest
 * messages:
 *
 * <ol>
 *   <li>messages that are older than the local retention and that no group needs;
 *   <li>newer messages too, while the shard exceeds its disk budget;
 *   <li>messages that a group still needs, if a full pass did not free enough space.
 * </ol>
 *
 * <p>Messages that will expire are evicted after a day in any case, because the store would not
 * remove them when they do.
 *
 * <p>Passes are a quarter of the local retention apart, so that one query verifies a run of a
 * subject's messages, unless the shard may have exceeded its budget.
 *
 * <p>An instance is used for one leadership term, on one thread. Its methods block.
 */
final class Evictor {
  private static final int SUBJECTS_PER_STEP = 1_000;

  /**
   * The minimum delay between passes, as a multiple of the time that the previous pass spent on
   * subjects with nothing to evict.
   */
  private static final int PAUSE_FACTOR = 30;

  private static final Duration MAX_PAUSE = Duration.ofMinutes(5);

  private static final int PASSES_PER_RETENTION = 4;
  private static final Duration MAX_PASS_INTERVAL = Duration.ofHours(1);

  /**
   * The interval between passes over all subjects, in case the list of candidates has missed one.
   */
  private static final Duration FULL_PASS_INTERVAL = Duration.ofDays(1);

  /** Heap usage of a candidate, excluding its name. */
  private static final int CANDIDATE_BYTES = 112;

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final ArchiveContext context;
  private final Resynchronizer resynchronizer;

  private final Runnable onOutcome;

  // The subjects for the next pass, or null if they do not fit into memory or are unknown.
  private @Nullable Set<Subject> candidates;
  private long candidateBytes;

  private @Nullable SubjectCursor subjects;
  private long wastedNanos;
  private long earliestPassNanos;
  private long nextPassNanos;
  private long nextFullPassNanos;
  private boolean hasPassFailed;
  private int failedPasses;

  // The size of the shard's local messages, as measured by the previous pass and by the current
  // pass so far.
  private long localBytes;
  private long countedBytes;
  private long addedBytes;
  private int passesOverBudget;

  /**
   * @param onOutcome is told that messages were evicted, or that none are due
   */
  Evictor(
      ReplicatedShard shard,
      ArchiveContext context,
      Resynchronizer resynchronizer,
      Runnable onOutcome) {
    this.onOutcome = onOutcome;
    this.shard = shard;
    this.reader = shard.reader();
    this.context = context;
    this.nextPassNanos = context.nanoTime();
    this.earliestPassNanos = nextPassNanos;
    this.resynchronizer = resynchronizer;
  }

  /** Records that messages are about to be archived, after which they can be evicted. */
  void onWritten(List<BacklogRange> runs) {
    for (BacklogRange run : runs) {
      addCandidate(run.subject());
      addedBytes += run.bytes();
    }
  }

  private void addCandidate(Subject subject) {
    if (candidates != null && candidates.add(subject)) {
      candidateBytes += CANDIDATE_BYTES + subject.name().length();
      // The current pass holds as many again.
      if (candidateBytes > context.candidateBytes() / 2 / shard.range().modulus()) {
        candidates = null;
      }
    }
  }

  StepResult step() throws InterruptedException {
    if (subjects == null && !isPassDue()) {
      reportProgress();
      return StepResult.IDLE;
    }
    if (context.archive().replicationShortfall() != null || !resynchronizer.areRepairsDurable()) {
      return StepResult.IDLE;
    }
    SubjectCursor cursor = subjects == null ? beginPass() : subjects;
    subjects = cursor;
    LocalBatch batch = new LocalBatch(reader);
    boolean isEvicted = false;
    try {
      fill(batch, cursor);
      if (resynchronizer.verify(batch) && resynchronizer.areRepairsDurable()) {
        context.proposals(shard).proposeAll(batch.runs().stream().map(this::eviction).toList());
        localBytes -= batch.bytes();
        isEvicted = true;
        reportProgress();
      }
    } finally {
      if (!isEvicted) {
        hasPassFailed = true;
        batch.runs().forEach(run -> addCandidate(run.subject()));
      }
    }
    if (cursor.current() != null) {
      return StepResult.MORE;
    }
    finishPass();
    return StepResult.CAUGHT_UP;
  }

  private boolean isPassDue() {
    long nowNanos = context.nanoTime();
    return nowNanos - earliestPassNanos >= 0
        && (nowNanos - nextPassNanos >= 0
            || localBytes + addedBytes + reader.archive().backlogBytes() > budgetBytes());
  }

  /** One failed pass is normal after a repair. If the next fails too, something stays unevicted. */
  private void reportProgress() {
    if (failedPasses < 2) {
      onOutcome.run();
    }
  }

  private Duration passInterval() {
    Duration share = context.config().localRetention().dividedBy(PASSES_PER_RETENTION);
    return share.compareTo(MAX_PASS_INTERVAL) < 0 ? share : MAX_PASS_INTERVAL;
  }

  private SubjectCursor beginPass() {
    long nowNanos = context.nanoTime();
    nextPassNanos = nowNanos + passInterval().toNanos();
    Set<Subject> known = nowNanos - nextFullPassNanos < 0 ? candidates : null;
    candidates = new LinkedHashSet<>();
    candidateBytes = 0;
    addedBytes = 0;
    if (known != null) {
      return new SubjectCursor(reader, known.iterator());
    }
    nextFullPassNanos = nowNanos + FULL_PASS_INTERVAL.toNanos();
    return new SubjectCursor(reader);
  }

  /** Builds the eviction command. Excludes expired messages, which were not verified. */
  private Command eviction(LocalBatch.Run run) {
    long nowMillis = context.nowMillis();
    List<StoredMessage> verified =
        run.messages().stream().filter(message -> !message.isExpiredAt(nowMillis)).toList();
    return Command.evict(run.subject(), run.fromId(), run.toId(), EvictedRange.of(verified));
  }

  private void fill(LocalBatch batch, SubjectCursor cursor) {
    for (int i = 0; i < SUBJECTS_PER_STEP && !batch.isFull(); i++) {
      long startNanos = context.nanoTime();
      KnownSubject known = cursor.current();
      if (known == null) {
        break;
      }
      SubjectState state =
          known.state().stored().messages() == 0 ? null : reader.subject(known.subject());
      long fromId = state == null ? 1 : state.removableId() + 1;
      long toId =
          state == null
              ? 0
              : Math.max(
                  lastEvictableId(known.subject(), state, localBytes - batch.bytes()),
                  lastOverdueId(known.subject(), state));
      wastedNanos += fromId > toId ? context.nanoTime() - startNanos : 0;
      if (fromId > toId || batch.add(known.subject(), fromId, toId) == toId) {
        countedBytes += state == null ? 0 : remainingBytes(state, Math.max(fromId, toId + 1));
        if (state != null && Math.max(fromId - 1, toId) < state.head().messageId()) {
          addCandidate(known.subject());
        }
        cursor.advance();
      }
    }
  }

  /**
   * Estimates the total size of the messages from the given ID onwards, excluding earlier messages
   * that are still in the store.
   */
  private static long remainingBytes(SubjectState state, long fromId) {
    SubjectState.Stored stored = state.stored();
    long messages = Math.min(stored.messages(), state.lastId() - fromId + 1);
    return messages <= 0 ? 0 : stored.bytes() / stored.messages() * messages;
  }

  private long lastEvictableId(Subject subject, SubjectState state, long shardBytes) {
    boolean isOverBudget = shardBytes > budgetBytes();
    long id = state.archivedId();
    if (!isOverBudget) {
      long keptFromMillis = context.nowMillis() - context.config().localRetention().toMillis();
      if (state.createdAtMillis() >= keptFromMillis || id <= state.removableId()) {
        return 0;
      }
      if (state.head().millis() >= keptFromMillis) {
        id = Math.min(id, reader.firstIdAtOrAfter(subject, keptFromMillis) - 1);
      }
    }
    return isOverBudget && passesOverBudget > 1
        ? id
        : Math.min(id, RetentionPlan.settledId(subject, state, reader));
  }

  /**
   * Returns the last message that may expire and is too old to stay until the next pass; 0 if none.
   */
  private long lastOverdueId(Subject subject, SubjectState state) {
    long id = Math.min(state.expiringId(), state.archivedId());
    long keptFromMillis =
        context.nowMillis() + passInterval().toMillis() - ArchiveState.MAX_LOCAL_EXPIRY_MILLIS;
    return id <= state.removableId() || state.createdAtMillis() >= keptFromMillis
        ? 0
        : Math.min(id, reader.firstIdAtOrAfter(subject, keptFromMillis) - 1);
  }

  private long budgetBytes() {
    return shard.admission().publishError() != null
        ? 0
        : context.localBudgetBytes().applyAsLong(shard.number()) / shard.range().modulus();
  }

  private void finishPass() {
    localBytes = countedBytes;
    passesOverBudget = localBytes > budgetBytes() ? Math.min(2, passesOverBudget + 1) : 0;
    long pauseNanos = (passesOverBudget > 0 ? 1 : PAUSE_FACTOR) * wastedNanos;
    earliestPassNanos = context.nanoTime() + Math.min(pauseNanos, MAX_PAUSE.toNanos());
    nextPassNanos = hasPassFailed ? earliestPassNanos : nextPassNanos;
    failedPasses = hasPassFailed ? failedPasses + 1 : 0;
    hasPassFailed = false;
    subjects = null;
    countedBytes = 0;
    wastedNanos = 0;
  }
}

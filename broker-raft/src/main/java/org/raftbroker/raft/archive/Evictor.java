package org.raftbroker.raft.archive;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;

/**
 * Evicts archived messages from the nodes' disks, but only after reading each message back from the
 * archive. It cycles through a shard's subjects and evicts their oldest messages:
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
 * <p>An instance is used for one leadership term, on one thread. Its methods block.
 */
final class Evictor {
  private static final int SUBJECTS_PER_STEP = 1_000;

  /**
   * The delay between eviction passes, as a multiple of the time that the previous pass spent
   * scanning for messages to evict.
   */
  private static final int PAUSE_FACTOR = 30;

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final ArchiveContext context;
  private final Resynchronizer resynchronizer;

  private @Nullable SubjectCursor subjects;
  private long searchNanos;
  private long nextPassNanos;

  // The size of the shard's local messages, as measured by the previous pass and by the current
  // pass so far.
  private long localBytes;
  private long countedBytes;
  private int passesOverBudget;

  Evictor(ReplicatedShard shard, ArchiveContext context, Resynchronizer resynchronizer) {
    this.shard = shard;
    this.reader = shard.reader();
    this.context = context;
    this.nextPassNanos = context.nanoTime();
    this.resynchronizer = resynchronizer;
  }

  StepResult step() throws InterruptedException {
    boolean isDue = subjects != null || context.nanoTime() - nextPassNanos >= 0;
    if (!isDue
        || context.archive().replicationShortfall() != null
        || !resynchronizer.areRepairsDurable()) {
      return StepResult.IDLE;
    }
    SubjectCursor cursor = subjects == null ? new SubjectCursor(reader) : subjects;
    subjects = cursor;
    LocalBatch batch = nextBatch(cursor);
    if (resynchronizer.verify(batch) && resynchronizer.areRepairsDurable()) {
      context.proposals(shard).proposeAll(batch.runs().stream().map(this::eviction).toList());
      localBytes -= batch.bytes();
    }
    if (cursor.current() != null) {
      return StepResult.MORE;
    }
    finishPass();
    return StepResult.CAUGHT_UP;
  }

  /** Builds the eviction command. Excludes expired messages, which were not verified. */
  private Command eviction(LocalBatch.Run run) {
    long nowMillis = context.nowMillis();
    List<StoredMessage> verified =
        run.messages().stream().filter(message -> !message.isExpiredAt(nowMillis)).toList();
    return Command.evict(run.subject(), run.fromId(), run.toId(), EvictedRange.of(verified));
  }

  private LocalBatch nextBatch(SubjectCursor cursor) {
    LocalBatch batch = new LocalBatch(reader);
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
      searchNanos += context.nanoTime() - startNanos;
      if (fromId > toId || batch.add(known.subject(), fromId, toId) == toId) {
        countedBytes += state == null ? 0 : remainingBytes(state, Math.max(fromId, toId + 1));
        cursor.advance();
      }
    }
    return batch;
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

  /** Returns the last message that may expire and is too old to stay in the store; 0 if none. */
  private long lastOverdueId(Subject subject, SubjectState state) {
    long id = Math.min(state.expiringId(), state.archivedId());
    long keptFromMillis = context.nowMillis() - ArchiveState.MAX_LOCAL_EXPIRY_MILLIS;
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
    nextPassNanos = context.nanoTime() + (passesOverBudget > 0 ? 1 : PAUSE_FACTOR) * searchNanos;
    subjects = null;
    countedBytes = 0;
    searchNanos = 0;
  }
}

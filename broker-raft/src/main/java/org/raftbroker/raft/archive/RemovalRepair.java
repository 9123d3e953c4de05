package org.raftbroker.raft.archive;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectReader;
import org.raftbroker.storage.SubjectState;

/**
 * Makes one pass over a shard's subjects, and deletes archived messages that the log already
 * records as removed. Such messages reappear when the archive is restored from its own backup. Its
 * methods block.
 */
final class RemovalRepair {
  private static final int SUBJECTS_PER_STEP = 1_000;
  private static final int CONCURRENT_RANGES = 16;

  private final SubjectReader reader;
  private final ArchiveContext context;
  private final SubjectCursor subjects;
  private final List<Range> ranges = new ArrayList<>();

  /** IDs that must not be in the archive. */
  private record Range(Subject subject, long fromId, long toId) {
    Range after(long id) {
      return new Range(subject, id + 1, toId);
    }
  }

  RemovalRepair(SubjectReader reader, ArchiveContext context) {
    this.reader = reader;
    this.context = context;
    this.subjects = new SubjectCursor(reader);
  }

  /**
   * Repairs the next batch, and returns false when the pass is complete. Safe to retry after a
   * failure.
   */
  boolean step() {
    for (int i = 0; i < SUBJECTS_PER_STEP && ranges.size() < CONCURRENT_RANGES; i++) {
      KnownSubject known = subjects.current();
      if (known == null) {
        break;
      }
      addRanges(known.subject(), known.state());
      subjects.advance();
    }
    List<CompletableFuture<Range>> remainders = ranges.stream().map(this::repair).toList();
    for (int i = 0; i < ranges.size(); i++) {
      ranges.set(i, ArchiveException.join(remainders.get(i)));
    }
    ranges.removeIf(range -> range.fromId > range.toId);
    return !ranges.isEmpty() || subjects.current() != null;
  }

  /**
   * Queues the ID ranges to check for a subject. The oldest rows have no index entry, so a single
   * range read could miss them. A separate range therefore starts at each ID where such rows are
   * likely to exist.
   */
  private void addRanges(Subject subject, SubjectState state) {
    long toId = state.archiveRemovedId();
    long firstUsedId = state.archivedId() - state.archived().messages() + 1;
    boolean hasRemoved = state.archived().messages() > state.kept().messages();
    LongStream.of(
            hasRemoved && !mayRestoreLostHistory() ? 1 : firstUsedId,
            firstUsedId,
            Math.max(firstUsedId, toId - Archive.EXHAUSTIVE_IDS + 1))
        .filter(fromId -> 1 <= fromId && fromId <= toId)
        .distinct()
        .forEach(fromId -> ranges.add(new Range(subject, fromId, toId)));
  }

  /** Returns whether backups from before a recovery still need rows below a subject's first ID. */
  private boolean mayRestoreLostHistory() {
    long windowStartMillis = context.nowMillis() - context.config().backupWindow().toMillis();
    return reader.retention().recoveries().stream()
        .anyMatch(recovery -> recovery.timeMillis() > windowStartMillis);
  }

  /**
   * Deletes leftover rows in a range, and returns the part that remains to be checked. Reads before
   * deleting, to avoid writing tombstones for the many ranges that are already empty.
   */
  private CompletableFuture<Range> repair(Range range) {
    Archive archive = context.archive();
    long nowMillis = Math.max(reader.lastTimeMillis(), context.nowMillis());
    return archive
        .readIntact(range.subject, range.fromId, range.toId, 1)
        .thenCompose(read ->
            read.messages().isEmpty()
                ? CompletableFuture.completedFuture(read.completeTo())
                : archive.remove(range.subject, range.fromId, range.toId, false, nowMillis))
        .thenApply(range::after);
  }
}

package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Reads a replica's record of what the archive contains, must receive and must remove. Never
 * accesses the archive itself. See {@code ShardReader} for the threading and error contract.
 */
public interface TierReader extends SubjectReader {
  /**
   * Returns the oldest part of the backlog, in log order and in whole entries.
   *
   * @param afterIndex the exclusive lower bound on log indexes; -1 to start at the beginning
   * @param maxMessages stop after the entry that brings the total to this many messages; a range
   *     without messages counts as one message
   * @param maxBytes stop after the entry that brings the total frame size to this many bytes
   */
  List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes);

  /**
   * Reads the messages of short backlog ranges with one lookup, which is cheaper than one per
   * subject. Omits long ranges, and ranges of which a message may be missing.
   */
  Map<BacklogRange, List<StoredMessage>> prefetchBacklog(List<BacklogRange> runs);

  /** Returns the log time of a backlog entry; 0 if it is absent or predates feature level 4. */
  long backlogMillis(long logIndex);

  /**
   * Returns a subject's evicted ranges in ID order, starting with the first range that ends at or
   * after {@code fromId}.
   */
  List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit);

  /**
   * Returns two size marks that enclose at least the given number of bytes from an ID on. The start
   * of the subject stands in for a missing first mark, and its head for a missing last mark. Empty
   * if the subject does not exist.
   */
  List<Changes.SizeMark> sizeMarks(Subject subject, long fromId, long bytes);

  /** Returns the evicted range that contains an ID, or null if there is none. */
  default @Nullable EvictedRange evictedRange(Subject subject, long id) {
    return evictedRanges(subject, id, 1).stream()
        .filter(range -> range.fromId() <= id)
        .findAny()
        .orElse(null);
  }

  /**
   * Returns subjects that have unreadable messages in the archive. Subjects without a backup hold
   * come first, followed by the remaining subjects, oldest hold first.
   *
   * @param after the last state of the previous page; null for the first page
   * @param heldBeforeMillis excludes holds that started at or after this time
   */
  List<KnownSubject> archiveRemovalsDue(
      @Nullable SubjectState after, long heldBeforeMillis, int limit);
}

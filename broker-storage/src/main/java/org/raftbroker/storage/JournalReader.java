package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.SubjectPattern;

/**
 * Reads a replica's journal, which lists the published IDs in log order. See {@code ShardReader}
 * for the threading and error contract.
 */
public interface JournalReader {
  /**
   * Returns the position from which the journal is complete, unless the journal has a size limit
   * that keeps moving this position. Never accesses the disk.
   */
  Optional<JournalPosition> fixedJournalStart();

  /** Returns the position after the last applied entry. Never accesses the disk. */
  JournalPosition journalEnd();

  /**
   * Returns the next ID ranges, at most {@code maxRanges}, whose subjects match the pattern and the
   * hash range. A page may be empty without being the last.
   *
   * @return null if the journal no longer reaches back to {@code from}
   */
  @Nullable JournalPage journal(
      JournalPosition from, SubjectPattern pattern, HashRange hashes, int maxRanges);

  /**
   * Reads journal ranges in a single lookup, which is much cheaper than reading each by subject.
   * The result omits the ranges that cannot be read completely in this way, for example after a
   * removal.
   */
  Map<JournalPage.Range, List<StoredMessage>> prefetch(List<JournalPage.Range> ranges);
}

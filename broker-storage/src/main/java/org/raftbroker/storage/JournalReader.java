package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Reads a replica's journal, which lists the recently published IDs in log order. See {@code
 * ShardReader} for the threading and error contract.
 */
public interface JournalReader {
  /** Returns the position after the last applied entry. Never accesses the disk. */
  JournalPosition journalEnd();

  /**
   * Returns the next part of the journal, in whole entries.
   *
   * @param maxRuns stop after the entry that brings the number of matching ID ranges to this limit
   * @return null if the journal no longer reaches back to {@code from}
   */
  @Nullable JournalPage journal(JournalPosition from, Predicate<Subject> wanted, int maxRuns);

  /**
   * Reads journal ranges in a single lookup, which is much cheaper than reading each by subject.
   * The result omits the ranges that cannot be read completely in this way, for example after a
   * removal.
   */
  Map<JournalPage.Range, List<StoredMessage>> prefetch(List<JournalPage.Range> ranges);
}

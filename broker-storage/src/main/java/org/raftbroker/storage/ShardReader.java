package org.raftbroker.storage;

import java.util.Optional;
import java.util.function.Function;
import org.raftbroker.message.Subject;

/**
 * Reads this replica's applied state. Thread-safe; each call sees a state that is at least as new
 * as the last entry whose {@code onApplied} began before the call. Entries are applied
 * concurrently, so use {@link #consistently} to read values that must agree. May access the disk,
 * except where noted. Code that reads only one kind of data should depend on the matching
 * superinterface.
 *
 * <p>Every method throws {@link StoreException} if the disk fails or a checksum does not match;
 * nothing partial is returned.
 *
 * <p>After a split, listings omit the {@linkplain SplitState foreign} subjects, except for the
 * backlog and the journal. The results of point lookups for foreign subjects are undefined.
 */
public interface ShardReader extends MessageReader, GroupReader, TierReader, JournalReader {
  /**
   * Runs several reads of one subject against the state between two log entries. May wait for a
   * store write, so it must not be called on an event loop.
   *
   * <p>If an entry is applied during the query, the result is discarded, and the query runs again
   * while the apply thread waits. The query must therefore be short, have no side effects, tolerate
   * inconsistent values, and use only the reader that it is given.
   */
  <T> T consistently(Subject subject, Function<ShardReader, T> query);

  /** Like {@link #consistently(Subject, Function)}, for reads that concern the whole shard. */
  <T> T consistently(Function<ShardReader, T> query);

  /**
   * Runs a query, or returns empty if this node has no store in service for it. A failure of the
   * store is still thrown.
   */
  default <T> Optional<T> ifServed(Function<ShardReader, T> query) {
    try {
      return Optional.of(query.apply(this));
    } catch (NotServedException e) {
      return Optional.empty();
    }
  }

  /**
   * Returns the last log entry whose removals are half as old as the shortest deletion deadline
   * that a node with these settings can have, or -1 if there is none. Does not access the disk.
   */
  long agedIndex();

  /** Does not access the disk. */
  default ShardPhase phase() {
    return ShardPhase.of(archive(), level());
  }
}

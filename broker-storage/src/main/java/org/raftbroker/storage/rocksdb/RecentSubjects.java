package org.raftbroker.storage.rocksdb;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.SubjectState;

/**
 * A size-bounded cache of the states of recently changed subjects. Only the apply thread adds
 * states, so a reader can never replace a new state with an old one. Any thread may read.
 */
final class RecentSubjects {
  /** Heap usage of a state, its subject and its map entry, excluding the name. */
  private static final int STATE_BYTES = 350;

  private final LongSupplier maxBytes;
  private final Map<Subject, SubjectState> states = new ConcurrentHashMap<>();

  // Confined to the apply thread.
  private long bytes;

  RecentSubjects(LongSupplier maxBytes) {
    this.maxBytes = maxBytes;
  }

  /** Returns a subject's state, or null if it is not cached. */
  @Nullable SubjectState get(Subject subject) {
    return states.get(subject);
  }

  void putAll(Map<Subject, SubjectState> changed) {
    changed.forEach(
        (subject, state) -> {
          if (bytes > maxBytes.getAsLong()) {
            // Clear the whole cache. Active subjects will be cached again on their next change.
            states.clear();
            bytes = 0;
          }
          if (state.isBlank()) {
            // Evict the subject from the cache, because its row may have been deleted from the
            // store.
            forget(subject);
          } else if (states.put(subject, state) == null) {
            bytes += STATE_BYTES + subject.name().length();
          }
        });
  }

  void forget(Subject subject) {
    bytes -= states.remove(subject) == null ? 0 : STATE_BYTES + subject.name().length();
  }

  /**
   * Advances a cached subject's archived ID past a backlog range. The rest of the subject's state
   * is updated later.
   */
  void archived(BacklogRange run) {
    states.computeIfPresent(run.subject(), (subject, state) -> state.withArchivedId(run.toId()));
  }
}

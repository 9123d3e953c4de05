package org.raftbroker.storage.rocksdb;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.SubjectState;

/**
 * The states of recently changed subjects, in a limited amount of heap. Only the apply thread adds
 * states, so a reader can never replace a new state with an old one. Any thread may read.
 */
final class RecentSubjects {
  /** Heap bytes of a state, its subject and its place in the map, without the name. */
  private static final int STATE_BYTES = 350;

  private final LongSupplier maxBytes;
  private final Map<Subject, SubjectState> states = new ConcurrentHashMap<>();

  // Only touched on the apply thread.
  private long bytes;

  RecentSubjects(LongSupplier maxBytes) {
    this.maxBytes = maxBytes;
  }

  /** Returns a subject's state; null if only the store can tell. */
  @Nullable SubjectState get(Subject subject) {
    return states.get(subject);
  }

  void putAll(Map<Subject, SubjectState> changed) {
    changed.forEach(
        (subject, state) -> {
          if (bytes > maxBytes.getAsLong()) {
            // States in use come back with their next change.
            states.clear();
            bytes = 0;
          }
          if (state.isBlank()) {
            // The store may have no row for it any more.
            forget(subject);
          } else if (states.put(subject, state) == null) {
            bytes += STATE_BYTES + subject.name().length();
          }
        });
  }

  void forget(Subject subject) {
    bytes -= states.remove(subject) == null ? 0 : STATE_BYTES + subject.name().length();
  }

  /** Records that a run was archived; the rest of its subject's new state follows later. */
  void archived(BacklogRange run) {
    states.computeIfPresent(run.subject(), (subject, state) -> state.withArchivedId(run.toId()));
  }
}

package org.raftbroker.storage.rocksdb;

import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * Stores subject states. A busy subject's row is only updated every few messages, and reads
 * reconstruct the current state from the newer messages. Otherwise, a workload with many subjects
 * would write two rows per message. Thread-safe.
 */
record SubjectRows(Database db, RecentSubjects recent) {
  /**
   * A subject's stored row lags its actual state by fewer than this many messages. If the subject
   * has fewer IDs than this, its row is always current, so one read is enough.
   */
  private static final int LAG_MESSAGES = 16;

  private static final int LAG_BYTES = 32 * 1024;

  /** Returns whether a subject's new state can be reconstructed without writing its row. */
  boolean mayLag(Subject subject, SubjectState changed) {
    SubjectState before = recent.get(subject);
    return before != null
        && before.lastId() >= LAG_MESSAGES
        && before.lastId() / LAG_MESSAGES == changed.lastId() / LAG_MESSAGES
        && before.stored().bytes() / LAG_BYTES == changed.stored().bytes() / LAG_BYTES
        && changed.onlyAppendsTo(before);
  }

  /** Returns a subject's current state, or null if it has none. */
  @Nullable SubjectState get(Subject subject) {
    SubjectState known = recent.get(subject);
    return known == null ? read(subject) : known;
  }

  /**
   * Like {@link #get}, for the apply thread only. It caches the state, because a group's steps
   * usually read a subject in several entries in a row.
   */
  @Nullable SubjectState getAndCache(Subject subject) {
    SubjectState known = recent.get(subject);
    SubjectState state = known == null ? read(subject) : known;
    if (known == null && state != null) {
      recent.putAll(Map.of(subject, state));
    }
    return state;
  }

  private @Nullable SubjectState read(Subject subject) {
    byte[] row = db.get(Rows.subjectKey(subject.name()));
    return row == null ? null : complete(subject, row);
  }

  /**
   * Returns a subject's state using at most one read, or null if the subject has no state. The
   * result may not reflect the latest messages.
   */
  @Nullable SubjectState lagging(Subject subject) {
    SubjectState known = recent.get(subject);
    byte[] row = known == null ? db.get(Rows.subjectKey(subject.name())) : null;
    return row == null ? known : Rows.subjectState(row);
  }

  /** Reconstructs a subject's current state from its stored row, which may lag behind. */
  SubjectState complete(Subject subject, byte[] row) {
    SubjectState state = Rows.subjectState(row);
    if (state.lastId() < LAG_MESSAGES) {
      return state;
    }
    for (byte[] next = messageAfter(state); next != null; next = messageAfter(state)) {
      FramePointer frame = FramePointer.of(next);
      state =
          state.withMessage(
              state.lastId() + 1, frame.checksum(), frame.bytes(), frame.publishedAtMillis());
    }
    // Reread the row to detect a concurrent message removal, which always rewrites the row.
    return Arrays.equals(row, db.get(Rows.subjectKey(subject.name())))
        ? state
        : Objects.requireNonNullElse(get(subject), state); // the subject may just have been deleted
  }

  private byte @Nullable [] messageAfter(SubjectState state) {
    long id = state.lastId() + 1;
    return id % LAG_MESSAGES == 0 ? null : db.get(db.messages, Rows.messageKey(state.number(), id));
  }
}

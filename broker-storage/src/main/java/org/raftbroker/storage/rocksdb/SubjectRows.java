package org.raftbroker.storage.rocksdb;

import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * Stores subject states. The row of a busy subject lags a few messages behind, and a read adds the
 * missing messages to the state. Otherwise, a load on many subjects would write two rows per
 * message. Thread-safe.
 */
record SubjectRows(Database db, RecentSubjects recent) {
  /**
   * An exclusive upper bound on a row's lag, in messages. The row of a subject with fewer IDs never
   * lags, and needs only one read.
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
    if (known != null) {
      return known;
    }
    byte[] row = db.get(Rows.subjectKey(subject.name()));
    return row == null ? null : complete(subject, row);
  }

  /**
   * Returns a state that may lack the last messages, with one read at most, or null if there is
   * none.
   */
  @Nullable SubjectState lagging(Subject subject) {
    SubjectState known = recent.get(subject);
    byte[] row = known == null ? db.get(Rows.subjectKey(subject.name())) : null;
    return row == null ? known : Rows.subjectState(row);
  }

  /** Returns the current state of a subject whose row was read. */
  SubjectState complete(Subject subject, byte[] row) {
    SubjectState state = Rows.subjectState(row);
    if (state.lastId() < LAG_MESSAGES) {
      return state;
    }
    for (byte[] frame = frameAfter(state); frame != null; frame = frameAfter(state)) {
      state =
          state.withMessage(
              state.lastId() + 1,
              MessageFrame.checksum(frame),
              frame.length,
              MessageFrame.publishedAtMillis(frame));
    }
    // If some of these messages were removed meanwhile, the row was written, too.
    return Arrays.equals(row, db.get(Rows.subjectKey(subject.name())))
        ? state
        : Objects.requireNonNullElse(get(subject), state); // the subject may just have been deleted
  }

  private byte @Nullable [] frameAfter(SubjectState state) {
    long id = state.lastId() + 1;
    return id % LAG_MESSAGES == 0 ? null : db.get(db.messages, Rows.messageKey(state.number(), id));
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.SubjectState;

/**
 * A subject in which a group may have messages left, or which a dead letter has stopped, as the
 * store knows it.
 */
record Unsettled(Subject subject, SubjectState state, Cursor cursor) {
  /** The heap of ten cursors of the largest size. */
  static final long PAGE_BYTES = 256 * 1024;

  private static final int FIRST_NAMES = 16;

  /**
   * @param lastName the name after which the next page begins; null if this is the last page
   * @param openBytes the heap of the open ids in all cursors that were read
   */
  record Page(List<Unsettled> subjects, @Nullable String lastName, long openBytes) {}

  /**
   * Examines the next {@code limit} names with a prefix. Reads the disk.
   *
   * @param maxBytes stop once the open ids of the cursors take this much heap
   */
  static Page page(
      ShardReader reader, Group group, String prefix, String afterName, int limit, long maxBytes) {
    List<Unsettled> found = new ArrayList<>();
    long bytes = 0;
    String lastName = afterName;
    // In growing parts, because large cursors end the page after a few names.
    for (int examined = 0; examined < limit; ) {
      int wanted = Math.min(limit - examined, Math.max(FIRST_NAMES, examined));
      List<KnownSubject> names = reader.subjects(prefix, lastName, wanted);
      for (KnownSubject known : names) {
        lastName = known.subject().name();
        if (group.covers(known.subject())) {
          var candidate =
              new Unsettled(known.subject(), known.state(), reader.cursor(group, known.subject()));
          if (candidate.mayHaveWork(reader, group)) {
            found.add(candidate);
          }
          bytes += candidate.cursor.openBytes();
        }
        if (bytes >= maxBytes) {
          return new Page(found, lastName, bytes);
        }
      }
      if (names.size() < wanted) {
        return new Page(found, null, bytes);
      }
      examined += wanted;
    }
    return new Page(found, lastName, bytes);
  }

  private boolean mayHaveWork(ShardReader reader, Group group) {
    return cursor.isStopped() || (from(1) > 0 && !endsBeforeStart(reader, group));
  }

  /** Returns how many ids from this one up to the last message are neither settled nor removed. */
  long from(long id) {
    return cursor.unsettled(Math.max(id, state.firstId()), state.head().messageId());
  }

  /** Spares a group that starts late a row for each subject that has been quiet since. */
  private boolean endsBeforeStart(ShardReader reader, Group group) {
    StoredMessage last =
        cursor.isStarted() || group.startMillis() == 0
            ? null
            : reader.message(subject, state.head().messageId());
    return last != null && MessageFrame.publishedAtMillis(last.frame()) < group.startMillis();
  }
}

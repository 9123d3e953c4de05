package org.raftbroker.raft.archive;

import java.util.ArrayDeque;
import java.util.Iterator;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectReader;
import org.raftbroker.storage.SubjectState;

/**
 * A position among a shard's subjects in name order, or among a list of them. It reads one page at
 * a time.
 */
final class SubjectCursor {
  private static final int PAGE_SUBJECTS = 1_000;

  private final SubjectReader reader;
  private final @Nullable Iterator<Subject> listed;
  private final Queue<KnownSubject> page = new ArrayDeque<>();
  private String lastName = "";

  SubjectCursor(SubjectReader reader) {
    this(reader, null);
  }

  SubjectCursor(SubjectReader reader, @Nullable Iterator<Subject> listed) {
    this.reader = reader;
    this.listed = listed;
  }

  /** Returns the current subject, whose state may be outdated, or null after the last subject. */
  @Nullable KnownSubject current() {
    while (listed != null && page.isEmpty() && listed.hasNext()) {
      Subject subject = listed.next();
      SubjectState state =
          reader.split().range().contains(subject) ? reader.subject(subject) : null;
      if (state != null) {
        page.add(new KnownSubject(subject, state, reader.settings(subject)));
      }
    }
    if (listed == null && page.isEmpty()) {
      page.addAll(reader.subjects("", lastName, PAGE_SUBJECTS));
    }
    return page.peek();
  }

  void advance() {
    lastName = page.remove().subject().name();
  }
}

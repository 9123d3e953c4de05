package org.raftbroker.raft.archive;

import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectReader;

/** A position among a shard's subjects in name order. It reads one page at a time. */
final class SubjectCursor {
  private static final int PAGE_SUBJECTS = 1_000;

  private final SubjectReader reader;
  private final Queue<KnownSubject> page = new ArrayDeque<>();
  private String lastName = "";

  SubjectCursor(SubjectReader reader) {
    this.reader = reader;
  }

  /** Returns the current subject, whose state may be outdated, or null after the last subject. */
  @Nullable KnownSubject current() {
    if (page.isEmpty()) {
      page.addAll(reader.subjects("", lastName, PAGE_SUBJECTS));
    }
    return page.peek();
  }

  void advance() {
    lastName = page.remove().subject().name();
  }
}

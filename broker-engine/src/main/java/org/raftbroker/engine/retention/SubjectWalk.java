package org.raftbroker.engine.retention;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectReader;

/**
 * Pages through the subjects that match a set of patterns. May also return other subjects with the
 * same prefixes.
 */
final class SubjectWalk {
  /** The number of subjects per page, chosen so that a read takes a few milliseconds. */
  static final int PAGE = 1_000;

  private final SubjectReader reader;
  private final Queue<String> prefixes;
  private String afterName = "";

  SubjectWalk(SubjectReader reader, List<RetentionPolicy> policies) {
    this.reader = reader;
    this.prefixes =
        new ArrayDeque<>(
            SubjectPattern.separate(policies.stream().map(policy -> policy.subjects().prefix())));
  }

  boolean hasNext() {
    return !prefixes.isEmpty();
  }

  /** Reads the next page from disk. */
  List<KnownSubject> next() {
    List<KnownSubject> page = reader.subjects(prefixes.element(), afterName, PAGE);
    if (page.size() < PAGE) {
      prefixes.remove();
    } else {
      afterName = page.get(PAGE - 1).subject().name();
    }
    return page;
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;

/**
 * Orders a fair group's due subjects by tenant share. The share with the fewest batches in flight
 * is served first, starting with its oldest subject. Confined to the dispatcher's thread.
 */
final class Shares {
  private final Group group;
  private final Map<String, Share> byPrefix = new HashMap<>();
  // The shares that have due subjects.
  private final NavigableSet<Share> turns =
      new TreeSet<>(
          Comparator.<Share>comparingInt(share -> share.batches)
              .thenComparing(share -> share.due.first(), SubjectScheduler.OLDEST_FIRST));

  private static final class Share {
    final NavigableSet<SubjectQueue> due = new TreeSet<>(SubjectScheduler.OLDEST_FIRST);
    int batches;
  }

  Shares(Group group) {
    this.group = group;
  }

  void add(SubjectQueue queue) {
    change(queue.subject, share -> share.due.add(queue));
  }

  void remove(SubjectQueue queue) {
    change(queue.subject, share -> share.due.remove(queue));
  }

  void countBatches(Subject subject, int more) {
    change(subject, share -> share.batches += more);
  }

  boolean hasDueSubject(Subject ofShare) {
    Share share = byPrefix.get(group.share(ofShare));
    return share != null && !share.due.isEmpty();
  }

  @Nullable SubjectQueue first() {
    return turns.isEmpty() ? null : turns.first().due.first();
  }

  private void change(Subject subject, Consumer<Share> change) {
    String prefix = group.share(subject);
    Share share = byPrefix.computeIfAbsent(prefix, absent -> new Share());
    if (!share.due.isEmpty()) {
      turns.remove(share);
    }
    change.accept(share);
    if (!share.due.isEmpty()) {
      turns.add(share);
    } else if (share.batches == 0) {
      byPrefix.remove(prefix);
    }
  }
}

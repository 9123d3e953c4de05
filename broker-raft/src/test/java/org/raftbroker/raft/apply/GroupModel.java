package org.raftbroker.raft.apply;

import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Step;
import org.raftbroker.message.Subject;

/**
 * A minimal reference model of one group's rules, which tracks every ID individually. Shares no
 * code with {@link GroupRules} and {@link Cursor}.
 */
final class GroupModel {
  static final class SubjectModel {
    final BitSet settled = new BitSet();
    final Map<Long, Integer> failures = new HashMap<>();
    final Map<Long, Long> dueMillis = new HashMap<>();
    final Map<Long, String> reasons = new HashMap<>();
    long stoppedBy;
    long head;
  }

  final boolean ordered;
  final boolean stops;
  final Map<String, Integer> attemptsByLetter = new TreeMap<>();

  private final Map<Subject, SubjectModel> subjects = new HashMap<>();

  GroupModel(boolean ordered, boolean stops) {
    this.ordered = ordered;
    this.stops = stops;
  }

  SubjectModel subject(Subject subject) {
    return subjects.computeIfAbsent(subject, absent -> new SubjectModel());
  }

  void seekAll() {
    subjects.values().forEach(subject -> seek(subject, 1));
  }

  long apply(Step step) {
    SubjectModel subject = subject(step.subject());
    long id = step.id();
    String letter = step.subject() + "#" + id;
    switch (step.kind()) {
      case SEEK -> seek(subject, id);
      case DROP, RESEND -> {
        if (attemptsByLetter.remove(letter) == null) {
          return 0;
        }
        boolean hasStopped = subject.stoppedBy == id;
        subject.stoppedBy = hasStopped ? 0 : subject.stoppedBy;
        if (step.kind() == Step.Kind.DROP) {
          return 1;
        }
        if (hasStopped) {
          seek(subject, id);
        }
        return hasStopped ? id : ++subject.head;
      }
      default -> {
        boolean isSameAttempt =
            step.kind() == Step.Kind.SKIP
                || step.attempt() == subject.failures.getOrDefault(id, 0) + 1;
        long unsettledBefore = id - 1 - subject.settled.get(0, (int) id).cardinality();
        if (!isSameAttempt
            || subject.settled.get((int) id)
            || subject.stoppedBy != 0
            || unsettledBefore >= (ordered ? 1 : 1024)) {
          return 0;
        }
        end(subject, step, letter);
      }
    }
    return 1;
  }

  private void end(SubjectModel subject, Step step, String letter) {
    long id = step.id();
    switch (step.kind()) {
      case RETRY -> {
        subject.failures.merge(id, 1, Integer::sum);
        subject.dueMillis.put(id, step.dueMillis());
        subject.reasons.put(id, step.reason());
      }
      case RELEASE -> subject.dueMillis.put(id, step.dueMillis());
      case SKIP -> subject.settled.set((int) id, (int) step.toId() + 1);
      default -> subject.settled.set((int) id);
    }
    if (step.kind() == Step.Kind.DEAD_LETTER) {
      attemptsByLetter.put(letter, step.attempt());
      subject.stoppedBy = stops ? id : 0;
    }
  }

  private static void seek(SubjectModel subject, long id) {
    subject.settled.clear();
    subject.settled.set(1, (int) id);
    subject.failures.clear();
    subject.dueMillis.clear();
    subject.reasons.clear();
    subject.stoppedBy = 0;
  }
}

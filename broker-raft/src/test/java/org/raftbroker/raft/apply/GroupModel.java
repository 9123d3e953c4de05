package org.raftbroker.raft.apply;

import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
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

    /** The unsettled IDs that have a timer instead of a cursor slot. */
    final BitSet timers = new BitSet();

    final BitSet resumed = new BitSet();

    long stoppedBy;
    long head;

    /** The highest ID that a step has changed. */
    long passedId;

    /** Returns the IDs that need no cursor slot. */
    BitSet settledOrDeferred() {
      BitSet ids = (BitSet) settled.clone();
      ids.or(timers);
      return ids;
    }
  }

  final boolean ordered;
  final boolean stops;
  final boolean supportsTimers;
  final Map<String, Integer> attemptsByLetter = new TreeMap<>();

  private final Map<Subject, SubjectModel> subjects = new HashMap<>();

  GroupModel(boolean ordered, boolean stops, int level) {
    this.supportsTimers = level >= FeatureLevel.ISOLATION;
    this.ordered = ordered;
    this.stops = stops;
  }

  SubjectModel subject(Subject subject) {
    return subjects.computeIfAbsent(subject, absent -> new SubjectModel());
  }

  void seekAll() {
    subjects.values().forEach(subject -> seek(subject, 1));
  }

  /** Publishes a delayed message behind an unsettled message, and returns its ID. */
  long publishDelayed(Subject subject, long dueMillis) {
    long id = ++subject(subject).head;
    if (supportsTimers) {
      apply(Step.defer(subject, id, dueMillis));
    }
    return id;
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
        if (subject.timers.get((int) id)) { // even if the step is rejected
          subject.timers.clear((int) id);
          subject.resumed.set((int) id);
        }
        boolean isSameAttempt =
            step.kind() == Step.Kind.DEFER
                || step.kind() == Step.Kind.RESUME
                || step.kind() == Step.Kind.SKIP
                || step.attempt() == subject.failures.getOrDefault(id, 0) + 1;
        long unsettledBefore = id - 1 - subject.settledOrDeferred().get(0, (int) id).cardinality();
        if (!isSameAttempt
            || subject.settled.get((int) id)
            || subject.stoppedBy != 0
            || (ordered && step.kind() == Step.Kind.DEFER)
            || (id > subject.passedId && unsettledBefore >= (ordered ? 1 : 1024))) {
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
      case DEFER -> {
        subject.timers.set((int) id);
        subject.dueMillis.put(id, step.dueMillis());
      }
      case RESUME -> {
        return;
      }
      case SKIP -> {
        subject.settled.set((int) id, (int) step.toId() + 1);
        subject.settled.andNot(subject.timers);
      }
      default -> subject.settled.set((int) id);
    }
    subject.passedId = Math.max(subject.passedId, Math.max(id, step.toId()));
    if (step.kind() == Step.Kind.DEAD_LETTER) {
      attemptsByLetter.put(letter, step.attempt());
      subject.stoppedBy = stops ? id : 0;
    }
  }

  private static void seek(SubjectModel subject, long id) {
    subject.settled.clear();
    subject.settled.set(1, (int) id);
    subject.passedId = id - 1;
    subject.timers.clear();
    subject.resumed.clear();
    subject.failures.clear();
    subject.dueMillis.clear();
    subject.reasons.clear();
    subject.stoppedBy = 0;
  }
}

package org.raftbroker.systemtests.workers;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Checks the events recorded by the workers of an ordered group with a batch size of 1. Has no side
 * effects.
 */
public final class WorkCheck {
  public enum Violation {
    /** An acknowledged message was neither handled successfully nor dead-lettered. */
    UNSETTLED,
    /** A handler started while another handler held the subject. */
    HELD_TWICE,
    /**
     * A handler started on a message before the subject's previous message was finished, or after a
     * later message.
     */
    OUT_OF_ORDER,
    SETTLED_TWICE,
    /** A message was redelivered after the broker had confirmed its settlement. */
    RETURNED,
    /** A message was redelivered although its previous worker had neither failed nor crashed. */
    SPURIOUS_REDELIVERY
  }

  /**
   * The violations found.
   *
   * @param redelivered the number of redeliveries after a worker crash
   */
  public record Verdict(Map<Violation, List<String>> findings, long redelivered) {
    public int count(Violation violation) {
      return findings.getOrDefault(violation, List.of()).size();
    }
  }

  private final Map<Violation, List<String>> findings = new EnumMap<>(Violation.class);
  private final Map<Integer, Long> killedNanos = new HashMap<>();
  private final Set<String> deadLetters;
  private long redelivered;

  private WorkCheck(Set<String> deadLetters) {
    this.deadLetters = deadLetters;
  }

  /**
   * Checks the events of all workers.
   *
   * @param heads the highest acknowledged ID of each subject
   * @param deadLetters the dead letters, formatted by {@link #name}
   */
  public static Verdict of(
      Map<String, Long> heads, Set<String> deadLetters, List<WorkEvent> events) {
    WorkCheck check = new WorkCheck(deadLetters);
    events.stream()
        .filter(event -> event.kind() == WorkEvent.Kind.KILLED)
        .forEach(event -> check.killedNanos.put(event.worker(), event.nanos()));
    Map<String, List<WorkEvent>> bySubject =
        events.stream()
            .sorted(Comparator.comparingLong(WorkEvent::nanos))
            .collect(Collectors.groupingBy(WorkEvent::subject));
    heads.forEach(
        (subject, head) -> check.check(subject, head, bySubject.getOrDefault(subject, List.of())));
    return new Verdict(check.findings, check.redelivered);
  }

  public static String name(String subject, long id) {
    return subject + "#" + id;
  }

  private void check(String subject, long head, List<WorkEvent> events) {
    Set<Long> succeeded = new HashSet<>();
    Set<Long> settled = new HashSet<>();
    WorkEvent last = null; // the last handler event
    for (WorkEvent event : events) {
      if (event.kind() == WorkEvent.Kind.SETTLED) {
        require(settled.add(event.id()), Violation.SETTLED_TWICE, event);
        continue;
      }
      if (event.kind() == WorkEvent.Kind.BEGAN) {
        require(!settled.contains(event.id()), Violation.RETURNED, event);
        long lastId = last == null ? 0 : last.id();
        boolean mayMoveOn =
            lastId == 0
                || succeeded.contains(lastId)
                || deadLetters.contains(name(subject, lastId));
        require(
            event.id() == lastId || (event.id() == lastId + 1 && mayMoveOn),
            Violation.OUT_OF_ORDER,
            event);
        if (last != null) {
          checkHandOver(last, event);
        }
      } else if (event.kind() == WorkEvent.Kind.SUCCEEDED) {
        succeeded.add(event.id());
      }
      last = event;
    }
    for (long id = 1; id <= head; id++) {
      require(
          succeeded.contains(id) || deadLetters.contains(name(subject, id)),
          Violation.UNSETTLED,
          name(subject, id));
    }
  }

  private void checkHandOver(WorkEvent last, WorkEvent next) {
    boolean isDead = killedNanos.getOrDefault(last.worker(), Long.MAX_VALUE) < next.nanos();
    require(isDead || last.kind() != WorkEvent.Kind.BEGAN, Violation.HELD_TWICE, next);
    if (next.id() == last.id() && last.kind() != WorkEvent.Kind.FAILED) {
      require(isDead, Violation.SPURIOUS_REDELIVERY, last + " and " + next);
      redelivered += isDead ? 1 : 0;
    }
  }

  private void require(boolean holds, Violation otherwise, Object where) {
    if (!holds) {
      findings.computeIfAbsent(otherwise, violation -> new ArrayList<>()).add(where.toString());
    }
  }
}

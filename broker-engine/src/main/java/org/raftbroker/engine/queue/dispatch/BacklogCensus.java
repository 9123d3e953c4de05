package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Timers;
import org.raftbroker.group.Timers.Order;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.BacklogCounts;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;

/**
 * Counts why a group's unsettled messages in one shard are not ready. It reads only the store, so
 * the result is the same after a failover.
 *
 * <p>The cost is bounded. The due subjects and the other subjects are sampled separately, and only
 * a sample that is incomplete is extrapolated to the rest of the backlog. Each instance takes one
 * census.
 */
final class BacklogCensus {
  private static final int MAX_SUBJECTS = 1_000;
  private static final int MAX_READ_BYTES = 4 << 20;
  private static final int MAX_TIMERS = 30_000;
  private static final int SNAPSHOT_TIMERS = 100;
  private static final List<Integer> TIMER_PAGES = List.of(SNAPSHOT_TIMERS, 1_000, 10_000);

  private final ShardReader reader;
  private final Group group;
  private final long nowMillis;
  private final List<Subject> dueSubjects = new ArrayList<>();
  private final List<Subject> laterSubjects = new ArrayList<>();
  private final Set<Subject> sampled = new HashSet<>();
  private int readBudget = MAX_READ_BYTES;
  private int timerBudget = MAX_TIMERS;
  private boolean isEstimated;
  private boolean isAtSubjectLimit;

  private record Snapshot(
      @Nullable Pending pending,
      @Nullable SubjectState state,
      Cursor cursor,
      List<Cursor.Open> firstTimers) {}

  private static final class Sample {
    long backlog;
    long delayed;
    long retrying;
    long blocked;
    long leased;
  }

  BacklogCensus(ShardReader reader, Group group, long nowMillis) {
    this.reader = reader;
    this.group = group;
    this.nowMillis = nowMillis;
  }

  BacklogCounts take() {
    for (int bucket = 0; bucket < group.buckets(); bucket++) {
      sampleBucket(bucket);
    }
    Sample complete = new Sample();
    Sample partial = new Sample();
    for (List<Subject> subjects : List.of(dueSubjects, laterSubjects)) {
      subjects.forEach(subject -> count(subject, room(subjects) == 0 ? partial : complete));
    }
    double scale =
        (double) Math.max(0, group.progress().backlog() - complete.backlog)
            / Math.max(1, partial.backlog);
    return BacklogCounts.newBuilder()
        .setDelayed(complete.delayed + Math.round(scale * partial.delayed))
        .setRetrying(complete.retrying + Math.round(scale * partial.retrying))
        .setBlocked(complete.blocked + Math.round(scale * partial.blocked))
        // Leases are not extrapolated, because they are concentrated at the front of the index.
        .setDurableInFlight(complete.leased + partial.leased)
        .setEstimated(isEstimated || partial.backlog > 0)
        .setAtSubjectLimit(isAtSubjectLimit)
        .build();
  }

  /**
   * Fills both samples from one scan, because a subject can move between two scans. Only an
   * incomplete sample needs a second scan.
   */
  private void sampleBucket(int bucket) {
    Pending start = Pending.start(group.epoch(), bucket);
    if (room(dueSubjects) > 0
        && (room(laterSubjects) > 0
            || reader.pending(start, 1).stream()
                .anyMatch(first -> first.dueMillis() <= nowMillis))) {
      scan(start, room(dueSubjects) + room(laterSubjects));
    }
    if (room(dueSubjects) == 0 && room(laterSubjects) > 0) {
      scan(new Pending(group.epoch(), bucket, nowMillis + 1, start.subject()), MAX_SUBJECTS + 1);
    }
  }

  private void scan(Pending from, int limit) {
    for (Pending pending : reader.pending(from, limit)) {
      List<Subject> subjects = pending.dueMillis() <= nowMillis ? dueSubjects : laterSubjects;
      if (room(subjects) > 0 && sampled.add(pending.subject())) {
        subjects.add(pending.subject());
      }
    }
  }

  private static int room(List<Subject> subjects) {
    return MAX_SUBJECTS + 1 - subjects.size();
  }

  private Snapshot snapshot(ShardReader view, Subject subject) {
    Cursor cursor = view.cursor(group, subject);
    Timers timers = cursor.timers();
    int limit = timers.nextDueMillis() <= nowMillis && timerBudget > 0 ? SNAPSHOT_TIMERS : 0;
    return new Snapshot(
        view.pending(group, subject),
        view.subject(subject),
        cursor,
        view.timers(group, subject, Order.BY_DUE_TIME, timers.first(Order.BY_DUE_TIME), limit));
  }

  private void count(Subject subject, Sample sample) {
    if (!reader.split().range().contains(subject)) {
      return;
    }
    Snapshot snapshot = reader.consistently(subject, view -> snapshot(view, subject));
    Pending pending = snapshot.pending();
    SubjectState state = snapshot.state();
    if (pending == null || state == null) {
      return;
    }
    Cursor cursor = snapshot.cursor();
    long backlog = state.backlog(cursor);
    sample.backlog += backlog;
    if (cursor.isStopped()) {
      sample.blocked += backlog;
      return;
    }
    List<Cursor.Open> notDue =
        cursor.open(state.firstId()).filter(open -> open.dueMillis() > nowMillis).toList();
    long leased = notDue.stream().filter(open -> open.token() != 0).count();
    long retrying = notDue.stream().filter(open -> open.token() == 0 && open.hasFailed()).count();
    long delayed = notDue.size() - leased - retrying;
    long others = backlog - notDue.size() - cursor.timers().count();
    if (others > 0
        && (!group.isOrdered() || notDue.isEmpty())
        && startsDelayed(pending, cursor, state)) {
      delayed++;
    }
    if (group.isOrdered() && delayed + retrying > 0) {
      sample.blocked += Math.max(0, backlog - 1);
    }
    isAtSubjectLimit |=
        !group.isOrdered()
            && others > 0
            && (notDue.size() >= Cursor.MAX_OPEN
                || (others > Cursor.MAX_OPEN
                    && pending.dueMillis() > nowMillis
                    && LegacyRule.NO_TIMERS.appliesAt(reader.level())));
    sample.leased += leased;
    sample.retrying += retrying;
    sample.delayed += delayed;
    countTimers(subject, snapshot, sample);
    timerBudget -= snapshot.firstTimers().size();
  }

  /** Returns whether the subject's next message has not reached its delivery time. */
  private boolean startsDelayed(Pending pending, Cursor cursor, SubjectState state) {
    if (pending.dueMillis() > nowMillis) {
      return true;
    }
    // The index has only a lower bound.
    StoredMessage first =
        readBudget > 0
            ? reader.message(pending.subject(), Math.max(cursor.firstId(), state.firstId()))
            : null;
    isEstimated |= readBudget <= 0;
    readBudget -= first == null ? 0 : first.frame().length;
    return first != null && MessageFrame.deliverAtMillis(first.frame()) > nowMillis;
  }

  /** Counts the timers that are not due, by reading whichever side of the current time is small. */
  private void countTimers(Subject subject, Snapshot snapshot, Sample sample) {
    Timers timers = snapshot.cursor().timers();
    long waiting = timers.count();
    long failed = timers.failed();
    boolean isExact = timers.nextDueMillis() > nowMillis;
    for (int limit : TIMER_PAGES) {
      if (isExact || timerBudget <= 0) {
        break;
      }
      List<Cursor.Open> page = snapshot.firstTimers();
      if (limit > SNAPSHOT_TIMERS) {
        // This page is too long for a consistent view, so it may be newer than the summary.
        page = timers(subject, timers.first(Order.BY_DUE_TIME), limit);
        isEstimated |=
            !reader
                .consistently(subject, view -> view.cursor(group, subject))
                .timers()
                .equals(timers);
      }
      List<Cursor.Open> due =
          page.stream().filter(timer -> timer.dueMillis() <= nowMillis).toList();
      waiting = timers.count() - due.size();
      failed = timers.failed() - due.stream().filter(Cursor.Open::hasFailed).count();
      isExact = due.size() < limit;
      if (!isExact) {
        List<Cursor.Open> later =
            timers(subject, Cursor.Open.untried(0).dueAt(nowMillis + 1), limit);
        isExact = later.size() < limit;
        waiting = isExact ? later.size() : waiting;
        failed =
            waiting
                * later.stream().filter(Cursor.Open::hasFailed).count()
                / Math.max(1, later.size());
      }
    }
    isEstimated |= !isExact;
    sample.retrying += Math.max(0, failed);
    sample.delayed += Math.max(0, waiting - failed);
  }

  private List<Cursor.Open> timers(Subject subject, Cursor.Open from, int limit) {
    List<Cursor.Open> page = reader.timers(group, subject, Order.BY_DUE_TIME, from, limit);
    timerBudget -= page.size();
    return page;
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Timers;
import org.raftbroker.group.Timers.Order;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.BacklogCounts;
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
  private static final List<Integer> TIMER_PAGES = List.of(100, 1_000, 10_000);

  private final ShardReader reader;
  private final Group group;
  private final long nowMillis;
  private int readBudget = MAX_READ_BYTES;
  private int timerBudget = MAX_TIMERS;
  private boolean isEstimated;
  private boolean isAtSubjectLimit;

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
    Sample complete = new Sample();
    Sample partial = new Sample();
    for (List<Pending> subjects :
        List.of(pending(0, nowMillis), pending(nowMillis + 1, Pending.NEVER))) {
      subjects.forEach(
          pending -> count(pending, subjects.size() > MAX_SUBJECTS ? partial : complete));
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

  private List<Pending> pending(long fromMillis, long toMillis) {
    List<Pending> found = new ArrayList<>();
    for (int bucket = 0; bucket < group.buckets() && found.size() <= MAX_SUBJECTS; bucket++) {
      Pending from = new Pending(group.epoch(), bucket, fromMillis, Subject.accepted(""));
      if (reader.pending(from, 1).stream().anyMatch(first -> first.dueMillis() <= toMillis)) {
        reader.pending(from, MAX_SUBJECTS + 1 - found.size()).stream()
            .takeWhile(pending -> pending.dueMillis() <= toMillis)
            .forEach(found::add);
      }
    }
    return found;
  }

  private void count(Pending pending, Sample sample) {
    SubjectState state =
        reader.split().range().contains(pending.subject())
            ? reader.subject(pending.subject())
            : null;
    if (state == null) {
      return;
    }
    Cursor cursor = reader.cursor(group, pending.subject());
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
                    && reader.level() < FeatureLevel.ISOLATION));
    sample.leased += leased;
    sample.retrying += retrying;
    sample.delayed += delayed;
    countTimers(pending.subject(), cursor.timers(), sample);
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
  private void countTimers(Subject subject, Timers timers, Sample sample) {
    long waiting = timers.count();
    long failed = timers.failed();
    boolean isExact = timers.nextDueMillis() > nowMillis;
    for (int limit : TIMER_PAGES) {
      if (isExact || timerBudget <= 0) {
        break;
      }
      List<Cursor.Open> due =
          timers(subject, timers.first(Order.BY_DUE_TIME), limit).stream()
              .filter(timer -> timer.dueMillis() <= nowMillis)
              .toList();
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
    sample.retrying += failed;
    sample.delayed += waiting - failed;
  }

  private List<Cursor.Open> timers(Subject subject, Cursor.Open from, int limit) {
    List<Cursor.Open> page = reader.timers(group, subject, Order.BY_DUE_TIME, from, limit);
    timerBudget -= page.size();
    return page;
  }
}

package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.Resent;
import org.raftbroker.storage.SubjectState;

/**
 * Applies one {@link Step} to a group's state in one subject. The {@link Cursor} decides whether a
 * step that moves it is valid. This class keeps everything else consistent with the cursor: timers,
 * failure reasons, dead letters, the group's counters and its pending-work index.
 *
 * <p>A rejected step changes nothing, except that it may reopen its message; see {@link
 * #resumeTimer}. {@link GroupInvariants} states what holds afterwards.
 */
final class StepRules {
  private final EntryEdits edits;
  private final GroupEdits groups;
  private final PublishRules publishes;
  private final Group group;
  private final Step step;
  private final Subject subject;
  private final Cursor cursor;

  /** The subject's state before the step. */
  private final SubjectState state;

  StepRules(EntryEdits edits, PublishRules publishes, Group group, Step step) {
    this.edits = edits;
    this.groups = edits.groups;
    this.publishes = publishes;
    this.group = group;
    this.step = step;
    this.subject = step.subject();
    this.cursor = groups.cursor(group, subject);
    this.state = edits.peek(subject);
  }

  StepResult apply() {
    return step.kind() == Step.Kind.SCHEDULE ? schedule() : moveCursor();
  }

  /** Sets the subject's due time to the value that the leader computed. */
  private StepResult schedule() {
    if (isScheduleStale() || cursor.isStopped() || !hasPendingWork()) {
      return StepResult.REJECTED;
    }
    groups.schedule(group, subject, step.dueMillis());
    return StepResult.APPLIED;
  }

  /** Returns whether a removal or a publish may have made a message due earlier. */
  private boolean isScheduleStale() {
    long headSeenByLeader = step.toId();
    boolean hasNewMessage = headSeenByLeader < cursor.head(state.head().messageId());
    // In an ordered group, a new message waits for its predecessors.
    return isRemoved(cursor.lowWatermark()) || (hasNewMessage && !group.isOrdered());
  }

  private StepResult moveCursor() {
    boolean wasCounted = isCounted();
    long backlogBefore = wasCounted ? state.backlog(cursor) : 0;
    boolean wasStopped = cursor.isStopped();
    boolean hasResumed = resumeTimer();
    // A worker's attempt at a message without a delay proves that the subject is already due.
    boolean wasDue = backlogBefore != 0 && step.hasAttempt() && !isDelayed(step.id());
    if (!wasCounted && step.kind() == Step.Kind.RESEND) {
      edits.work.start(group, subject, cursor, state);
    }

    StepResult result = applyKind();

    boolean hasChanged = result.isApplied() || hasResumed;
    if (hasChanged && !cursor.isEmpty()) {
      groups.put(group, subject, cursor);
      long backlog = stateAfter().backlog(cursor);
      GroupEdits.Counts counts = groups.counts(group);
      counts.backlog += backlog - backlogBefore;
      counts.stoppedSubjects += (cursor.isStopped() ? 1 : 0) - (wasStopped ? 1 : 0);
      updateIndex(backlog, wasDue);
    }
    return result;
  }

  /**
   * Returns whether the group's backlog includes this subject's. It does not if the subject
   * predates the group, and neither the scan nor a publish has reached the subject yet.
   */
  private boolean isCounted() {
    return cursor.isStarted() || hasPendingWork();
  }

  private SubjectState stateAfter() {
    return step.assignsId() ? edits.peek(subject) : state;
  }

  private void updateIndex(long backlog, boolean wasDue) {
    if (backlog == 0) {
      groups.unschedule(group, subject);
    } else if (cursor.isStopped()) {
      groups.schedule(group, subject, Pending.NEVER);
    } else if (!wasDue) { // saves ordinary settlements a lookup
      edits.work.makeDue(group, subject);
    }
  }

  /**
   * Reopens the step's message if it has or may have had a timer, and returns whether it did. Any
   * delivery step can do that, because the leader may deliver a new message before it learns of the
   * message's timer.
   */
  private boolean resumeTimer() {
    long id = step.id();
    if (step.isAdministrative() || !cursor.mayHaveTimer(id)) {
      return false;
    }
    TimerEdits timers = groups.timers(group, subject);
    Cursor.Open timer = timers.get(id);
    if (timer != null) {
      timers.remove(cursor, timer);
      cursor.resume(timer);
      groups.counts(group).removed += isRemoved(id) ? 1 : 0;
      if (isRemoved(id) && timer.hasFailed()) {
        groups.setReason(group, subject, id, null);
      }
      return true;
    }
    if (isRemoved(id) || step.kind() == Step.Kind.RESUME) {
      // The message was removed or skipped after the leader had read its timer. The leader's cursor
      // has reopened the ID, so this cursor must too.
      cursor.resume(Cursor.Open.afterFailures(id, Math.max(0, step.attempt() - 1)));
      return true;
    }
    return false;
  }

  private StepResult applyKind() {
    return switch (step.kind()) {
      case ACK, DEAD_LETTER -> StepResult.of(settle());
      case RETRY, SUSPECT, EXPIRE -> StepResult.of(fail());
      case RELEASE, HOLD, RESUME -> StepResult.of(applyToCursor());
      case SKIP -> StepResult.of(skip());
      case DEFER -> StepResult.of(defer());
      case SEEK -> StepResult.of(seek());
      case DROP -> StepResult.of(drop());
      case RESEND -> resend();
      case SCHEDULE -> throw new IllegalStateException("SCHEDULE does not move the cursor");
    };
  }

  /** Returns whether the cursor has accepted the step. */
  private boolean applyToCursor() {
    List<Long> forgiven = new ArrayList<>(0);
    if (isForgotten() || !cursor.apply(group, step, forgiven::add)) {
      return false;
    }
    groups.deleteReasons(group, subject, forgiven);
    return true;
  }

  /** Returns whether retention has deleted the step's message together with its subject. */
  private boolean isForgotten() {
    return state.number() == EntryEdits.NO_NUMBER && step.id() <= state.lastId();
  }

  private boolean settle() {
    boolean mayBeResent = cursor.mayBeResent(step.id());
    if (!applyToCursor()) {
      return false;
    }
    groups.counts(group).settled++;
    if (mayBeResent) {
      groups.dropResent(group, subject, step.id(), step.id());
    }
    LogDeadLetter letter = step.deadLetter();
    if (letter != null) {
      LogDeadLetter dated = letter.toBuilder().setDeadLetteredAtMillis(edits.nowMillis).build();
      groups.replaceDeadLetter(group, subject, step.id(), dated);
    }
    return true;
  }

  private boolean fail() {
    if (!applyToCursor()) {
      return false;
    }
    groups.setReason(group, subject, step.id(), step.reason());
    return true;
  }

  private boolean skip() {
    // The skip that positions a cursor covers messages from before the group's start, which the
    // group has not lost.
    long lost =
        cursor.awaitsStart(group)
            ? 0
            : edits.work.unsettledMessages(subject, state, cursor, step.id(), step.toId());
    if (!applyToCursor()) {
      return false;
    }
    groups.counts(group).removed += lost;
    return true;
  }

  private boolean defer() {
    Cursor.Open open = cursor.unsettled(step.id());
    if (open == null || !applyToCursor()) {
      return false;
    }
    if (!isRemoved(step.id())) {
      groups.timers(group, subject).add(cursor, open.dueAt(step.dueMillis()));
    }
    return true;
  }

  private boolean seek() {
    long firstUnsettledId = cursor.lowWatermark();
    boolean mayPassResent = cursor.mayBeResent(firstUnsettledId);
    if (!applyToCursor()) {
      return false;
    }
    groups.clearTimers(group, subject, cursor);
    if (mayPassResent) {
      groups.dropResent(group, subject, firstUnsettledId, step.id() - 1);
    }
    return true;
  }

  private boolean drop() {
    if (takeDeadLetter() == null) {
      return false;
    }
    cursor.apply(group, step); // resumes the subject if this dead letter stopped it
    return true;
  }

  /**
   * Resends a dead letter under a newly reserved ID. Exactly-once processing requires an ID above
   * every ID that the group's workers have seen. Other groups and subscribers see no message at the
   * new ID. A dead letter that has stopped its subject keeps its ID, because it is still next.
   */
  private StepResult resend() {
    LogDeadLetter letter = takeDeadLetter();
    if (letter == null) {
      return StepResult.REJECTED;
    }
    boolean staysInPlace = cursor.isStoppedBy(letter.getId());
    long id = staysInPlace ? letter.getId() : publishes.reserve(subject, 1);
    Map<String, String> headers = new HashMap<>(letter.getHeadersMap());
    headers.putIfAbsent(Group.RESENT_FROM, Long.toString(letter.getId()));
    byte[] frame =
        MessageFrame.encode(
            new NewMessage(
                subject,
                letter.getBody(),
                0,
                headers,
                null,
                NewMessage.ANY_HEAD,
                0,
                List.of(),
                Publisher.NONE),
            id,
            staysInPlace ? letter.getPublishedAtMillis() : edits.nowMillis,
            0,
            0,
            0);
    groups.resent.add(
        new Resent(
            new CursorKey(group.epoch(), subject),
            id,
            id,
            new StoredMessage(subject, id, 0, frame)));
    cursor.resend(id);
    return new StepResult(true, id);
  }

  /** Removes the step's dead letter and returns it, or returns null if it does not exist. */
  private @Nullable LogDeadLetter takeDeadLetter() {
    return groups.replaceDeadLetter(group, subject, step.id(), null);
  }

  private boolean hasPendingWork() {
    return groups.pending(group, subject) != null;
  }

  private boolean isRemoved(long id) {
    return cursor.isRemoved(id, state.firstId());
  }

  private boolean isDelayed(long id) {
    Cursor.Open open = cursor.unsettled(id);
    return open != null && open.dueMillis() > 0;
  }
}

package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogRegisterWorker;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.Resent;
import org.raftbroker.storage.GroupChanges.WorkerKey;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SubjectState;

/** Computes the effects of group commands for one entry. */
final class GroupRules {
  private final EntryEdits edits;
  private final GroupEdits groups;
  private final PublishRules publishes;

  GroupRules(EntryEdits edits, PublishRules publishes) {
    this.edits = edits;
    this.groups = edits.groups;
    this.publishes = publishes;
  }

  boolean replace(ReplaceGroup replace) {
    Group before = groups.group(replace.name());
    Group after = replace.group();
    if (Group.revisionOf(before) != replace.basedOnRevision()) {
      // Report success if this is a retry of a change that was already applied.
      return Group.revisionOf(before) == Group.revisionOf(after);
    }
    if (before != null && after != null && after.epoch() == before.epoch()) {
      groups.replace(
          after.name(), after.inShard(before.startMillis(), groups.counts(before).progress()));
      return true;
    }
    Progress kept = Progress.NONE;
    if (before != null) {
      groups.endedEpochs.add(before.epoch());
      if (after != null && after.id() == before.id()) {
        kept = groups.counts(before).progress();
      } else {
        groups.endedGroups.add(before.id());
      }
    }
    if (after == null) {
      groups.replace(replace.name(), null);
      return true;
    }
    // Cap the start time at the log time, so that a fast clock cannot make the group skip new
    // messages.
    Group begun =
        after.inShard(
            Math.min(after.startMillis(), edits.nowMillis),
            new Progress(0, kept.settled(), kept.removed(), 0, kept.deadLetters(), ""));
    groups.replace(begun.name(), begun);
    edits.work.search(begun, edits.subjects);
    return true;
  }

  Outcome register(LogRegisterWorker register) {
    if (group(register.getName(), register.getEpoch()) != null) {
      groups.workers.put(
          new WorkerKey(register.getEpoch(), register.getSession()),
          Optional.of(register.getGeneration()).filter(given -> given != Command.WORKER_LEFT));
    }
    return Outcome.NO_IDS;
  }

  long[] advance(AdvanceGroup advance) {
    long[] results = new long[advance.steps().size()];
    Group group = group(advance.name(), advance.epoch());
    for (int i = 0; group != null && i < results.length; i++) {
      results[i] = apply(group, advance.steps().get(i)).encode();
    }
    return results;
  }

  private @Nullable Group group(String name, long epoch) {
    Group group = groups.group(name);
    return group != null && group.epoch() == epoch ? group : null;
  }

  private StepResult apply(Group group, Step step) {
    Subject subject = step.subject();
    if (!edits.range.contains(subject)) {
      // A split has moved the subject to another shard. The leader stops dispatching it, and the
      // worker switches to the new shard.
      return StepResult.REJECTED;
    }
    Cursor cursor = groups.cursor(group, subject);
    SubjectState state = edits.peek(subject);
    if (step.kind() == Step.Kind.SCHEDULE) {
      return schedule(group, step, cursor, state);
    }
    boolean isIndexed = cursor.isStarted() || groups.pending(group, subject) != null;
    long backlog = isIndexed ? state.backlog(cursor) : 0;
    boolean wasStopped = cursor.isStopped();
    boolean hasResumed = resume(group, step, cursor, state);
    Cursor.Open open = cursor.unsettled(step.id());
    if (!isIndexed && step.kind() == Step.Kind.RESEND) {
      edits.work.start(group, subject, cursor, state);
    }
    StepResult result = change(group, step, cursor, state);
    if (!(result.isApplied() || hasResumed) || cursor.isEmpty()) {
      return result;
    }
    groups.put(group, subject, cursor);
    long left = (step.kind() == Step.Kind.RESEND ? edits.peek(subject) : state).backlog(cursor);
    GroupEdits.Counts counts = groups.counts(group);
    counts.backlog += left - backlog;
    counts.stoppedSubjects += (cursor.isStopped() ? 1 : 0) - (wasStopped ? 1 : 0);
    if (left == 0) {
      groups.unschedule(group, subject);
    } else if (cursor.isStopped()) {
      groups.schedule(group, subject, Pending.NEVER);
    } else if (backlog == 0 || step.attempt() == 0 || (open != null && open.dueMillis() > 0)) {
      // Mark the subject as due. An ordinary settlement can skip this update, because the subject
      // must already have been due.
      edits.work.makeDue(group, subject);
    }
    return result;
  }

  /**
   * Moves a step's message from its timer to the cursor, and returns whether it did. Any delivery
   * step can do that, because the leader may deliver a new message before it learns of the
   * message's timer.
   */
  private boolean resume(Group group, Step step, Cursor cursor, SubjectState state) {
    long id = step.id();
    if (id > cursor.timers().lastId() || cursor.unsettled(id) != null || step.isAdministrative()) {
      return false;
    }
    boolean isRemoved = cursor.isRemoved(id, state.firstId());
    TimerEdits timers = groups.timers(group, step.subject());
    Cursor.Open timer = timers.get(id);
    if (timer != null) {
      timers.remove(cursor, timer);
      cursor.resume(timer);
      groups.counts(group).removed += isRemoved ? 1 : 0;
      if (isRemoved && timer.hasFailed()) {
        groups.setReason(group, step.subject(), id, null);
      }
    } else if (isRemoved || step.kind() == Step.Kind.RESUME) {
      // The message was removed or skipped after the leader had read its timer.
      cursor.resume(new Cursor.Open(id, Math.max(0, step.attempt() - 1), 0, 0, 0));
    }
    return cursor.unsettled(id) != null;
  }

  /**
   * Sets the subject's due time to the value that the leader computed, unless a later purge or
   * publish has invalidated that value.
   */
  private StepResult schedule(Group group, Step step, Cursor cursor, SubjectState state) {
    boolean isCurrent =
        !cursor.isRemoved(cursor.lowWatermark(), state.firstId())
            && (group.isOrdered() || step.toId() >= cursor.head(state.head().messageId()));
    if (!isCurrent || cursor.isStopped() || groups.pending(group, step.subject()) == null) {
      return StepResult.REJECTED;
    }
    groups.schedule(group, step.subject(), step.dueMillis());
    return StepResult.APPLIED;
  }

  private StepResult change(Group group, Step step, Cursor cursor, SubjectState state) {
    Subject subject = step.subject();
    if (step.kind() == Step.Kind.DROP || step.kind() == Step.Kind.RESEND) {
      LogDeadLetter letter = groups.replaceDeadLetter(group, subject, step.id(), null);
      if (letter == null) {
        return StepResult.REJECTED;
      }
      if (step.kind() == Step.Kind.RESEND) {
        return resend(group, subject, letter, cursor);
      }
      cursor.apply(group, step); // resumes the subject if this dead letter stopped it
      return StepResult.APPLIED;
    }
    long firstId = cursor.lowWatermark();
    boolean mayBeResent = cursor.mayBeResent(step.kind() == Step.Kind.SEEK ? firstId : step.id());
    // Do not count the first skip of a group that has a start time, because that skip covers
    // messages from before the group's start.
    boolean countsSkip =
        step.kind() == Step.Kind.SKIP && (cursor.isStarted() || group.startMillis() == 0);
    long skipped =
        countsSkip
            ? edits.work.unsettledMessages(subject, state, cursor, step.id(), step.toId())
            : 0;
    boolean isForgotten = state.number() == 0 && step.id() <= state.lastId();
    Cursor.Open deferred = step.kind() == Step.Kind.DEFER ? cursor.unsettled(step.id()) : null;
    List<Long> forgiven = new ArrayList<>(0);
    if (isForgotten || !cursor.apply(group, step, forgiven::add)) {
      return StepResult.REJECTED;
    }
    groups.deleteReasons(group, subject, forgiven);
    if (deferred != null && !cursor.isRemoved(step.id(), state.firstId())) {
      groups.timers(group, subject).add(cursor, deferred.dueAt(step.dueMillis()));
    } else if (step.kind() == Step.Kind.SEEK) {
      groups.clearTimers(group, subject, cursor);
    }
    if (step.isFailure()) {
      groups.setReason(group, subject, step.id(), step.reason());
    } else if (step.kind() == Step.Kind.ACK || step.kind() == Step.Kind.DEAD_LETTER) {
      groups.counts(group).settled++;
      if (mayBeResent) {
        groups.dropResent(group, subject, step.id(), step.id());
      }
    } else if (step.kind() == Step.Kind.SEEK && mayBeResent) {
      groups.dropResent(group, subject, firstId, step.id() - 1);
    }
    groups.counts(group).removed += skipped;
    LogDeadLetter letter = step.deadLetter();
    if (letter != null) {
      groups.replaceDeadLetter(
          group,
          subject,
          step.id(),
          letter.toBuilder().setDeadLetteredAtMillis(edits.nowMillis).build());
    }
    return StepResult.APPLIED;
  }

  /**
   * Resends a dead letter under a newly reserved ID. Exactly-once processing requires an ID above
   * every ID that the group's workers have seen. Other groups and subscribers see no message at the
   * new ID.
   */
  private StepResult resend(Group group, Subject subject, LogDeadLetter letter, Cursor cursor) {
    boolean staysInPlace = cursor.isStoppedBy(letter.getId());
    long id = staysInPlace ? letter.getId() : publishes.reserve(subject, 1);
    Map<String, String> headers = new HashMap<>(letter.getHeadersMap());
    headers.putIfAbsent(Group.RESENT_FROM, Long.toString(letter.getId()));
    byte[] frame =
        MessageFrame.encode(
            new NewMessage(subject, letter.getBody(), 0, headers, null),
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
}

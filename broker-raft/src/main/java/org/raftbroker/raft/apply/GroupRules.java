package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.DeadLetterKey;
import org.raftbroker.storage.GroupChanges.ReasonKey;
import org.raftbroker.storage.GroupView;

/**
 * Decides what one entry changes in groups. It reads the view through the changes that the entry
 * has already made.
 */
final class GroupRules {
  private final GroupView view;
  private final long nowMillis;
  private final ToLongFunction<NewMessage> publish;

  private final Map<String, Optional<Group>> groups = new LinkedHashMap<>();
  private final Map<CursorKey, Cursor> cursors = new LinkedHashMap<>();
  private final Map<ReasonKey, Optional<String>> reasons = new LinkedHashMap<>();
  private final Map<DeadLetterKey, Optional<LogDeadLetter>> deadLetters = new LinkedHashMap<>();
  private final List<Long> endedEpochs = new ArrayList<>();
  private final List<Long> endedGroups = new ArrayList<>();

  /**
   * @param publish appends a message in the same entry, and returns its id
   */
  GroupRules(GroupView view, long nowMillis, ToLongFunction<NewMessage> publish) {
    this.view = view;
    this.nowMillis = nowMillis;
    this.publish = publish;
  }

  GroupChanges changes() {
    return new GroupChanges(groups, cursors, reasons, deadLetters, endedEpochs, endedGroups);
  }

  boolean replace(ReplaceGroup replace) {
    Group before = group(replace.name());
    Group after = replace.group();
    if (Group.revisionOf(before) != replace.basedOnRevision()) {
      return Group.revisionOf(before) == Group.revisionOf(after); // a repeat succeeds
    }
    // A clock that is ahead of this log's must not make the group miss new messages.
    long startMillis = after == null ? 0 : Math.min(after.startMillis(), nowMillis);
    long letters = 0;
    if (before != null) {
      if (after != null && after.epoch() == before.epoch()) {
        startMillis = before.startMillis();
      } else {
        endedEpochs.add(before.epoch());
      }
      if (after != null && after.id() == before.id()) {
        letters = before.deadLetters();
      } else {
        endedGroups.add(before.id());
      }
    }
    groups.put(
        replace.name(),
        Optional.ofNullable(after == null ? null : after.inShard(startMillis, letters)));
    return true;
  }

  long[] advance(AdvanceGroup advance) {
    long[] results = new long[advance.steps().size()];
    Group group = group(advance.name());
    if (group != null && group.epoch() == advance.epoch()) {
      for (int i = 0; i < results.length; i++) {
        results[i] = apply(group, advance.steps().get(i)).encode();
      }
    }
    return results;
  }

  private StepResult apply(Group group, Step step) {
    Cursor cursor =
        cursors.computeIfAbsent(
            new CursorKey(group.epoch(), step.subject()), key -> view.cursor(group, key.subject()));
    if (step.kind() == Step.Kind.DROP || step.kind() == Step.Kind.RESEND) {
      LogDeadLetter letter = replaceDeadLetter(group, step, null);
      if (letter == null) {
        return StepResult.REJECTED;
      }
      cursor.apply(group, step); // continues the subject if this letter has stopped it
      return step.kind() == Step.Kind.DROP
          ? StepResult.APPLIED
          : new StepResult(
              true,
              publish.applyAsLong(
                  new NewMessage(
                      step.subject(), letter.getBody(), 0, letter.getHeadersMap(), null)));
    }
    if (!cursor.apply(group, step, id -> replaceReason(group, step.subject(), id, null))) {
      return StepResult.REJECTED;
    }
    if (step.kind() == Step.Kind.RETRY && !step.reason().isEmpty()) {
      replaceReason(group, step.subject(), step.id(), step.reason());
    }
    LogDeadLetter letter = step.deadLetter();
    if (letter != null) {
      replaceDeadLetter(group, step, letter.toBuilder().setDeadLetteredAtMillis(nowMillis).build());
    }
    return StepResult.APPLIED;
  }

  private void replaceReason(Group group, Subject subject, long id, @Nullable String after) {
    reasons.put(new ReasonKey(group.epoch(), subject, id), Optional.ofNullable(after));
  }

  /** Returns the letter that was there. After a seek, a message can become a dead letter again. */
  private @Nullable LogDeadLetter replaceDeadLetter(
      Group group, Step step, @Nullable LogDeadLetter after) {
    DeadLetterKey key = new DeadLetterKey(group.id(), step.subject(), step.id());
    Optional<LogDeadLetter> changed = deadLetters.put(key, Optional.ofNullable(after));
    LogDeadLetter before =
        changed == null ? view.deadLetter(group, step.subject(), step.id()) : changed.orElse(null);
    Group counted = Objects.requireNonNull(group(group.name()));
    long letters = counted.deadLetters() + (after == null ? 0 : 1) - (before == null ? 0 : 1);
    groups.put(group.name(), Optional.of(counted.inShard(counted.startMillis(), letters)));
    return before;
  }

  private @Nullable Group group(String name) {
    return groups.containsKey(name) ? groups.get(name).orElse(null) : view.group(name);
  }
}

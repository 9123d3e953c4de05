package org.raftbroker.raft.apply;

import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.proto.log.LogRegisterWorker;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.GroupChanges.WorkerKey;
import org.raftbroker.storage.Outcome;

/**
 * Applies the group commands of one entry: changes to a group's definition, worker registrations,
 * and batches of {@link Step}s, which {@link StepRules} applies one by one.
 *
 * <p>A group's cursors and pending work are stored under its <em>epoch</em>, and its dead letters
 * under its ID. A seek of the whole group starts a new epoch, and thereby discards the cursors and
 * the dead letters that were resent, but keeps the others. Commands for an earlier epoch have no
 * effect.
 */
final class GroupRules {
  private final EntryEdits edits;
  private final GroupEdits groups;
  private final PublishRules publishes;

  GroupRules(EntryEdits edits, PublishRules publishes) {
    this.edits = edits;
    this.groups = edits.groups;
    this.publishes = publishes;
  }

  /**
   * Creates, changes or deletes a group, as a compare-and-set on its revision. Returns whether the
   * group has the requested revision afterwards.
   */
  boolean replace(ReplaceGroup replace) {
    Group before = groups.group(replace.name());
    Group after = replace.group();
    if (Group.revisionOf(before) != replace.basedOnRevision()) {
      // Report success if this is a retry of a change that was already applied.
      return Group.revisionOf(before) == Group.revisionOf(after);
    }
    if (after == null) {
      delete(replace.name(), before);
    } else if (before == null) {
      beginEpoch(after, Progress.NONE);
    } else if (after.epoch() == before.epoch()) {
      changeSettings(before, after);
    } else if (after.id() == before.id()) {
      seek(before, after);
    } else { // another group with the same name
      deleteRows(before);
      beginEpoch(after, Progress.NONE);
    }
    return true;
  }

  private void delete(String name, @Nullable Group group) {
    if (group != null) {
      deleteRows(group);
    }
    groups.replace(name, null);
  }

  private void deleteRows(Group group) {
    groups.endedEpochs.add(group.epoch());
    groups.endedGroups.add(group.id());
  }

  private void changeSettings(Group before, Group after) {
    groups.replace(
        after.name(), after.inShard(before.startMillis(), groups.counts(before).progress()));
  }

  private void seek(Group before, Group after) {
    groups.endedEpochs.add(before.epoch());
    beginEpoch(after, groups.counts(before).progress());
  }

  /** Stores a group without cursors, and starts to scan the existing subjects for its work. */
  private void beginEpoch(Group group, Progress earlier) {
    // Cap the start time at the log time, so that a fast clock cannot make the group skip new
    // messages.
    Group begun =
        group.inShard(Math.min(group.startMillis(), edits.nowMillis), earlier.inNewEpoch());
    groups.replace(begun.name(), begun);
    edits.work.search(begun, edits.subjects);
  }

  /** Records that a worker may hold leases, so that a new leader waits for it, or that it left. */
  Outcome register(LogRegisterWorker register) {
    if (inEpoch(register.getName(), register.getEpoch()) != null) {
      groups.workers.put(
          new WorkerKey(register.getEpoch(), register.getSession()),
          Optional.of(register.getGeneration()).filter(given -> given != Command.WORKER_LEFT));
    }
    return Outcome.NO_IDS;
  }

  /** Applies steps in order, and returns the {@linkplain StepResult#encode result} of each. */
  long[] advance(AdvanceGroup advance) {
    Group group = inEpoch(advance.name(), advance.epoch());
    long[] results = new long[advance.steps().size()];
    for (int i = 0; i < results.length; i++) {
      results[i] = apply(group, advance.steps().get(i)).encode();
    }
    return results;
  }

  private StepResult apply(@Nullable Group group, Step step) {
    // If a split has moved the subject, the leader stops dispatching it, and the worker switches to
    // the new shard.
    return group == null || !edits.range.contains(step.subject())
        ? StepResult.REJECTED
        : new StepRules(edits, publishes, group, step).apply();
  }

  /** Returns a group, or null if it does not exist or is in another epoch. */
  private @Nullable Group inEpoch(String name, long epoch) {
    Group group = groups.group(name);
    return group != null && group.epoch() == epoch ? group : null;
  }
}

package org.raftbroker.raft.apply;

import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.command.Command.CreateSubject;
import org.raftbroker.raft.command.Command.DeleteSubject;
import org.raftbroker.raft.command.Command.PurgeSubject;
import org.raftbroker.raft.command.Command.UpdateSubject;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SubjectState;

/** Creates, updates, purges and deletes subjects for one entry. */
record SubjectRules(EntryEdits edits) {
  Outcome create(CreateSubject create) {
    Subject subject = create.subject();
    SubjectState known = edits.known(subject);
    if (known != null && !known.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    edits.put(subject, edits.subject(subject).createdAt(edits.nowMillis));
    return set(subject, create.settings().appliedTo(SubjectSettings.DEFAULT));
  }

  Outcome update(UpdateSubject update) {
    Subject subject = update.subject();
    SubjectState state = edits.known(subject);
    if (state == null || state.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    SubjectSettings before = edits.settings(subject);
    SubjectSettings after = update.settings().appliedTo(before);
    SubjectSettings effective = edits.retention.limits(subject, after);
    int maxAge = (edits.sweepsMaxAge() ? effective : after).maxAgeSeconds();
    if (maxAge == 0) {
      edits.aging.put(subject, 0L);
    } else if (before.maxAgeSeconds() == 0 || maxAge < before.maxAgeSeconds()) {
      edits.aging.put(subject, state.lastId());
    }
    edits.keep(subject, state, edits.limits.enforce(subject, edits.enforced(effective), state));
    return set(subject, after);
  }

  Outcome purge(PurgeSubject purge) {
    Subject subject = purge.subject();
    SubjectState state = edits.known(subject);
    if (state == null || state.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    SubjectState purged = edits.limits.purged(subject, state, purge.upToId());
    edits.keep(subject, state, edits.backlog.addSubject(subject, purged));
    edits.endAging(subject, purged);
    return Outcome.of(purged.firstId());
  }

  Outcome delete(DeleteSubject delete) {
    Subject subject = delete.subject();
    SubjectState state = edits.known(subject);
    if (state == null || state.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    edits.keep(subject, state, edits.limits.purged(subject, state, Long.MAX_VALUE).deleted());
    edits.aging.put(subject, 0L);
    return set(subject, SubjectSettings.DEFAULT);
  }

  private Outcome set(Subject subject, SubjectSettings after) {
    edits.newSettings.put(subject, after);
    SubjectState state = edits.subject(subject);
    edits.put(subject, edits.backlog.addSubject(subject, state));
    return Outcome.of(state.lastId() + 1);
  }
}

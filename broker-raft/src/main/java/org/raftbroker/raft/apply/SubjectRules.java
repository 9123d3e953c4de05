package org.raftbroker.raft.apply;

import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogCreateSubject;
import org.raftbroker.proto.log.LogDeleteSubject;
import org.raftbroker.proto.log.LogPurgeSubject;
import org.raftbroker.proto.log.LogUpdateSubject;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SubjectState;

/** Creates, updates, purges and deletes subjects for one entry. */
record SubjectRules(EntryEdits edits) {
  Outcome create(LogCreateSubject create) {
    Subject subject = Subject.accepted(create.getSubject());
    SubjectState known = edits.known(subject);
    if (known != null && !known.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    edits.put(subject, edits.subject(subject).createdAt(edits.nowMillis));
    return set(
        subject, CommandCodec.settings(create.getSettings()).appliedTo(SubjectSettings.DEFAULT));
  }

  Outcome update(LogUpdateSubject update) {
    Subject subject = Subject.accepted(update.getSubject());
    SubjectState state = edits.known(subject);
    if (state == null || state.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    SubjectSettings before = edits.settings(subject);
    SubjectSettings after = CommandCodec.settings(update.getSettings()).appliedTo(before);
    SubjectSettings effective = edits.retention.limits(subject, after);
    int maxAge = (edits.follows(LegacyRule.CAPPED_EXPIRATION) ? after : effective).maxAgeSeconds();
    if (maxAge == 0) {
      edits.aging.put(subject, 0L);
    } else if (before.maxAgeSeconds() == 0 || maxAge < before.maxAgeSeconds()) {
      edits.aging.put(subject, state.lastId());
    }
    edits.keep(subject, state, edits.limits.enforce(subject, edits.enforced(effective), state));
    return set(subject, after);
  }

  Outcome purge(LogPurgeSubject purge) {
    Subject subject = Subject.accepted(purge.getSubject());
    SubjectState state = edits.known(subject);
    if (state == null || state.isDeleted()) {
      return Outcome.NOT_DONE;
    }
    SubjectState purged = edits.limits.purged(subject, state, purge.getUpToId());
    edits.keep(subject, state, edits.backlog.addSubject(subject, purged));
    edits.endAging(subject, purged);
    return Outcome.of(purged.firstId());
  }

  Outcome delete(LogDeleteSubject delete) {
    Subject subject = Subject.accepted(delete.getSubject());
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

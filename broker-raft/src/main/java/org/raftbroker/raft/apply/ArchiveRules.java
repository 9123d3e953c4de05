package org.raftbroker.raft.apply;

import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogAdoptSubjects;
import org.raftbroker.proto.log.LogEvict;
import org.raftbroker.proto.log.LogMarkArchived;
import org.raftbroker.proto.log.LogMarkRemoved;
import org.raftbroker.proto.log.LogOpenArchive;
import org.raftbroker.proto.log.LogSkipLost;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardPhase;
import org.raftbroker.storage.SubjectState;

/** Opens the archive, imports its subjects and records the archiver's progress for one entry. */
final class ArchiveRules {
  private final EntryEdits edits;
  private final TierRules tier;
  private boolean enablesArchive;

  ArchiveRules(EntryEdits edits, TierRules tier) {
    this.edits = edits;
    this.tier = tier;
  }

  Outcome adopt(LogAdoptSubjects adopt) {
    Incarnation incarnation = new Incarnation(adopt.getIncarnation(), adopt.getLogId());
    if (isEmbedded()) {
      edits.backlog.adopt(incarnation);
    } else if (isUntouched()) {
      edits.backlog.adopt(incarnation);
      adopt.getSubjectsList().stream().map(CommandCodec::adoptedSubject).forEach(this::adopt);
    }
    return Outcome.NO_IDS;
  }

  private void adopt(AdoptedSubject adopted) {
    ArchivedSubject known = adopted.known();
    Subject subject = known.subject();
    SubjectState before = edits.subject(subject);
    long reservedFrom = adopted.continued() ? before.head().reservedFrom() : 0;
    long messages =
        adopted.continued() ? before.kept().messages() : known.lastId() - known.firstId() + 1;
    for (ReservedRange run : adopted.reserved()) {
      edits.add(run);
      reservedFrom = run.toId() == known.lastId() ? run.fromId() : reservedFrom;
      messages -= Math.max(0, run.toId() - Math.max(run.fromId(), known.firstId()) + 1);
    }
    SubjectState after =
        SubjectState.adopted(before.number(), known, reservedFrom, messages, edits.nowMillis);
    edits.put(
        subject,
        edits.backlog.state().incarnation().isOfRecovery()
            ? RecoveryRules.withGaps(after, before, adopted.reserved())
            : after);
    if (!adopted.continued()) {
      edits.newSettings.put(subject, known.settings());
      edits.limits.mark(subject, known.lastId(), known.bytes());
      edits.removals.add(subject);
      if (known.settings().maxAgeSeconds() > 0) {
        edits.aging.put(subject, known.lastId());
      }
    }
  }

  Outcome open(LogOpenArchive open) {
    if (isEmbedded()) {
      // Enable archiving only at the end of the entry, so that all commands in the entry follow the
      // same rules.
      enablesArchive = edits.backlog.hasIncarnation();
    } else if (isUntouched()) {
      edits.backlog.open(open.getIncarnation());
    }
    return Outcome.NO_IDS;
  }

  /** Enables the archive if a command in this entry requested it. */
  void finish() {
    if (enablesArchive) {
      edits.backlog.enable();
    }
  }

  private boolean isEmbedded() {
    return ShardPhase.of(edits.backlog.state(), edits.view.level()) == ShardPhase.EMBEDDED;
  }

  /**
   * Returns whether this log has not assigned any ID yet, meaning that all existing subjects were
   * imported from the archive.
   */
  private boolean isUntouched() {
    return !edits.backlog.isOpen() && (!edits.hasHadSubjects() || edits.backlog.hasIncarnation());
  }

  Outcome markArchived(LogMarkArchived mark) {
    for (BacklogRange run : edits.backlog.archivedUpTo(mark.getUpToIndex())) {
      if (!run.isForgotten()) {
        SubjectState after = edits.subject(run.subject()).withArchived(run);
        edits.put(run.subject(), after);
        if (after.defersRemovals() && after.isRemovalDue()) {
          edits.removals.add(run.subject());
        }
      }
    }
    return Outcome.NO_IDS;
  }

  Outcome markRemoved(LogMarkRemoved mark) {
    Subject subject = Subject.accepted(mark.getSubject());
    SubjectState state = edits.known(subject);
    if (state == null || !edits.backlog.isOpen() || !edits.range.contains(subject)) {
      return Outcome.NO_IDS;
    }
    long fromId = state.kept().removedId() + 1;
    long toId = Math.min(mark.getUpToId(), state.firstId() - 1);
    if (edits.isTiered) {
      tier.remove(subject, state, toId);
      edits.removals.add(subject);
    } else if (toId >= fromId) {
      edits.put(subject, state.removedUpTo(toId));
      edits.removed.add(new RemovedRange(subject, state.number(), fromId, toId, 0, 0));
      edits.removals.add(subject);
    }
    return Outcome.NO_IDS;
  }

  Outcome evict(LogEvict evict) {
    Subject subject = Subject.accepted(evict.getSubject());
    SubjectState state = edits.known(subject);
    if (state != null && edits.isTiered && edits.range.contains(subject)) {
      tier.evict(evict, state);
      edits.removals.add(subject);
    }
    return Outcome.NO_IDS;
  }

  Outcome skipLost(LogSkipLost skip) {
    SubjectState state = edits.known(Subject.accepted(skip.getSubject()));
    return state == null || !edits.isTiered ? Outcome.NOT_DONE : Outcome.of(tier.skip(skip, state));
  }
}

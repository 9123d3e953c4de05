package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SplitState;

/**
 * Computes the changes of one committed entry. It is a pure function: the same view and entry give
 * the same result, on every node and in every replay. Only this package assigns IDs.
 *
 * <p>Each instance processes one entry. It dispatches each command to the rule class of its
 * feature, and the rule classes share their pending changes through {@link EntryEdits}.
 *
 * <p>The apply logic must never change once released, because replicas run different versions
 * during an upgrade. New behavior must be gated on {@link ShardView#level}.
 */
public final class Applier {
  private final Entry entry;
  private final EntryEdits edits;
  private final ProducerSessions sessions;
  private final PublishRules publishes;
  private final GroupRules groups;
  private final SubjectRules subjects;
  private final RetentionRules retention;
  private final ExpiryRules expiry;
  private final TierRules tier;
  private final ArchiveRules archive;
  private final SplitRules splits;
  private final ClusterRules cluster;

  private Applier(ShardView view, Entry entry) {
    this.entry = entry;
    this.edits = new EntryEdits(view, entry);
    this.sessions = new ProducerSessions(edits);
    this.publishes = new PublishRules(edits);
    this.groups = new GroupRules(edits, publishes);
    this.subjects = new SubjectRules(edits);
    this.retention = new RetentionRules(edits);
    this.expiry = new ExpiryRules(edits);
    this.tier = new TierRules(edits);
    this.archive = new ArchiveRules(edits, tier);
    this.splits = new SplitRules(edits, tier);
    this.cluster = new ClusterRules(view);
  }

  public static Applied apply(ShardView view, Entry entry) {
    return new Applier(view, entry).apply(false);
  }

  /**
   * Returns the changes that a split entry makes to the store copy that becomes the child shard.
   *
   * @param view the parent's state before the entry
   */
  public static Changes applyInChild(ShardView view, Entry entry) {
    return new Applier(view, entry).apply(true).changes();
  }

  private Applied apply(boolean isChild) {
    List<Outcome> outcomes = new ArrayList<>(entry.submissions().size());
    Function<Command, Outcome> rules = this::apply;
    for (Submission submission : entry.submissions()) {
      outcomes.add(sessions.applyOnce(submission, rules));
    }
    // The order of these steps affects the result, so it must not change.
    sessions.retireOldOrigins();
    retention.finish();
    SplitState split = splits.finish(entry, isChild);
    archive.finish();
    edits.renewHolds();
    return new Applied(changes(split), outcomes);
  }

  private Outcome apply(Command command) {
    return switch (command) {
      case Command.AppendBatch batch -> publishes.append(batch);
      case Command.CommandBatch batch ->
          Outcome.joined(batch.commands().stream().map(this::apply).toList());
      case Command.AdvanceGroup advance -> new Outcome(groups.advance(advance), new int[0]);
      case Command.ReplaceGroup replace -> Outcome.of(groups.replace(replace) ? 1 : 0);
      case Command.SplitShard _ -> Outcome.NO_IDS; // takes effect at the end of the entry
      case Command.ProtoCommand other -> apply(other.proto());
    };
  }

  private Outcome apply(LogSubmission proto) {
    return switch (proto.getCommandCase()) {
      case REPLACE_CLUSTER_MAP -> cluster.replace(proto.getReplaceClusterMap());
      case RAISE_LEVEL -> cluster.raise(proto.getRaiseLevel());
      case REPLACE_RETENTION -> retention.replace(proto.getReplaceRetention());
      case RESERVE_IDS -> publishes.reserve(proto.getReserveIds());
      case CREATE_SUBJECT -> subjects.create(proto.getCreateSubject());
      case UPDATE_SUBJECT -> subjects.update(proto.getUpdateSubject());
      case PURGE_SUBJECT -> subjects.purge(proto.getPurgeSubject());
      case DELETE_SUBJECT -> subjects.delete(proto.getDeleteSubject());
      case SKIP_LOST -> archive.skipLost(proto.getSkipLost());
      case PRUNE_SUBJECTS -> splits.schedulePruning();
      case REGISTER_WORKER -> groups.register(proto.getRegisterWorker());
      case APPLY_RETENTION -> retention.schedule(proto.getApplyRetention());
      case EXPIRE -> expiry.expire(proto.getExpire());
      case SKIP_IDS -> retention.skipIds();
      case ADOPT_SUBJECTS -> archive.adopt(proto.getAdoptSubjects());
      case OPEN_ARCHIVE -> archive.open(proto.getOpenArchive());
      case MARK_REMOVED -> archive.markRemoved(proto.getMarkRemoved());
      case MARK_ARCHIVED -> archive.markArchived(proto.getMarkArchived());
      case EVICT -> archive.evict(proto.getEvict());
      case APPEND_BATCH,
          COMMAND_BATCH,
          ADVANCE_GROUP,
          REPLACE_GROUP,
          SPLIT_SHARD,
          COMMAND_NOT_SET ->
          throw new IllegalArgumentException(proto.getCommandCase() + " is not a ProtoCommand");
    };
  }

  private Changes changes(@Nullable SplitState split) {
    return new Changes(
        entry.term(),
        entry.logIndex(),
        edits.nowMillis,
        cluster.nextLevel,
        edits.subjects,
        publishes.messages,
        edits.reserved(),
        sessions.origins,
        List.copyOf(sessions.forgottenOrigins),
        publishes.newKeys(),
        expiry.expiredMessages,
        expiry.expiredKeys,
        edits.backlog.state(),
        edits.backlog.added(),
        edits.backlog.archived,
        edits.kept(),
        tier.changes(),
        cluster.clusterMap,
        edits.groups.changes(edits.work.wakeups(edits::known, edits.forgotten)),
        split);
  }
}

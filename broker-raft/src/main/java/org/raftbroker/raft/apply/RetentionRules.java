package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogApplyRetention;
import org.raftbroker.proto.log.LogRetention;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.SubjectState;

/**
 * Replaces and applies retention policies for one entry.
 *
 * <p>The leader names the subjects that may have something to remove, and every replica decides
 * what that is with a {@link RetentionPlan}. A plan removes a subject's oldest messages, or
 * <em>forgets</em> an empty subject, which leaves no state of it behind. So that no ID is used
 * twice, forgetting raises an <em>ID floor</em>: new subjects that match the floor's pattern start
 * above it. That pattern is usually the policy's, narrowed to the subject's tenant.
 */
final class RetentionRules {
  /**
   * Maximum amount by which forgetting a subject without a tenant may raise the ID floor of other
   * subjects. A subject with higher IDs gets a floor of its own.
   */
  private static final long MAX_SHARED_FLOOR_STEP = 100_000;

  private final EntryEdits edits;
  private final Set<Subject> scheduled = new LinkedHashSet<>();
  private final List<String> tenantPrefixes = new ArrayList<>();

  RetentionRules(EntryEdits edits) {
    this.edits = edits;
  }

  /** Replaces the policies, unless the shard already has this version or a later one. */
  Outcome replace(LogRetention replace) {
    if (replace.getVersion() <= edits.retention.version()) {
      return Outcome.NOT_DONE;
    }
    edits.retention =
        edits.retention.withPolicies(
            replace.getVersion(),
            Retention.of(replace).policies(),
            replace.getPaused(),
            edits.nowMillis);
    return Outcome.of(1);
  }

  /** Replays a restore by release 1.1. */
  Outcome skipIds() {
    edits.retention = LegacyRule.skipIds(edits.retention);
    return Outcome.NO_IDS;
  }

  /** Selects subjects for {@link #finish}. */
  Outcome schedule(LogApplyRetention apply) {
    scheduled.addAll(apply.getSubjectsList().stream().map(Subject::accepted).toList());
    tenantPrefixes.addAll(apply.getTenantPrefixesList());
    return Outcome.NO_IDS;
  }

  /** Applies the policies after all commands, so that none sees a partially forgotten subject. */
  void finish() {
    for (Subject subject : scheduled) {
      if (edits.range.contains(subject)) {
        applyPolicy(subject);
      }
    }
  }

  private void applyPolicy(Subject subject) {
    SubjectState state = edits.known(subject);
    RetentionPolicy policy = edits.retention.policy(subject);
    if (state == null || policy == null || edits.retention.isPaused()) {
      return;
    }
    // Deleting all rows and forgetting both require that no row of the subject is in this entry.
    boolean wasUnchanged = !edits.subjects.containsKey(subject);
    SubjectSettings own = edits.settings(subject);
    RetentionPlan plan =
        RetentionPlan.of(
            new KnownSubject(subject, state, own),
            policy,
            edits.groups,
            edits.backlog.state(),
            edits.retention,
            edits.nowMillis);

    SubjectState after = trim(subject, state, plan.upToId(), own.orElse(policy.limits()));
    if (wasUnchanged && mayDeleteAllRows(after)) {
      edits.removeAll(subject, edits.subject(subject));
    }
    boolean isForgotten = wasUnchanged && plan.forgets() && tryForget(subject, state, policy);
    if (isForgotten) {
      edits.endAging(subject, after);
    } else if (RetentionPlan.mayOutliveMaxAge(after, policy, edits.retention)) {
      startAging(subject, after);
    }
  }

  /**
   * Advances a subject's first ID past {@code upToId} and past the messages that exceed its limits.
   * Their rows are deleted later.
   */
  private SubjectState trim(
      Subject subject, SubjectState before, long upToId, SubjectSettings limits) {
    SubjectState after =
        edits.limits.enforce(subject, limits, edits.limits.purged(subject, before, upToId));
    if (after.firstId() > before.firstId()) {
      edits.keep(subject, before, edits.backlog.addSubject(subject, after));
      if (!edits.follows(LegacyRule.CAPPED_EXPIRATION)) {
        edits.endAging(subject, after);
      }
    }
    return after;
  }

  /** Returns whether all of a subject's messages are removed, and nothing needs their rows. */
  private boolean mayDeleteAllRows(SubjectState state) {
    boolean isEmpty = state.firstId() > state.lastId();
    return edits.removesLocally()
        && isEmpty
        && state.removableId() >= state.lastId()
        && state.isRemovalDue();
  }

  /** Forgets a subject and raises its ID floor, unless there is no room for another floor. */
  private boolean tryForget(Subject subject, SubjectState state, RetentionPolicy policy) {
    Retention withRaisedFloor =
        withFloor(subject, policy, state.highestUsedId(subject, edits.retention));
    if (withRaisedFloor == null) {
      return false;
    }
    markChanged(subject);
    edits.forgotten.add(subject);
    if (edits.isTiered) {
      edits.backlog.addForgotten(subject, state);
    }
    edits.retention = withRaisedFloor;
    edits.work.forgotten(subject);
    return true;
  }

  /**
   * Lists a subject in the aging index. Its messages predate the policy, so no publish has listed
   * it, and the leader would never purge them at the maximum age.
   */
  private void startAging(Subject subject, SubjectState state) {
    if (edits.agingId(subject) == 0) {
      markChanged(subject);
      edits.aging.put(subject, state.lastId());
    }
  }

  /** Includes a subject's state in the entry's changes, from which the store derives its rows. */
  private void markChanged(Subject subject) {
    edits.put(subject, edits.subject(subject));
  }

  /**
   * Returns the retention state in which a subject's ID floor is at least {@code id}, or null if
   * there is no room for another floor.
   */
  private @Nullable Retention withFloor(Subject subject, RetentionPolicy policy, long id) {
    if (edits.follows(LegacyRule.SHARED_ID_FLOORS)) {
      return edits.retention.withFloor(policy.subjects(), id);
    }
    String tenantPrefix =
        tenantPrefixes.stream().filter(subject.name()::startsWith).findFirst().orElse("");
    long sharedFloor = Math.max(edits.retention.floor(subject), edits.backlog.state().idFloor());
    boolean getsOwnFloor = tenantPrefix.isEmpty() && id - sharedFloor > MAX_SHARED_FLOOR_STEP;
    return edits.retention.withTenantFloor(
        getsOwnFloor ? SubjectPattern.only(subject) : policy.subjects(), tenantPrefix, id);
  }
}

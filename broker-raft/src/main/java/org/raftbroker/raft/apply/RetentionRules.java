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

/** Replaces and applies retention policies for one entry. */
final class RetentionRules {
  /**
   * Maximum amount by which deleting a subject without a tenant may raise the starting ID (ID
   * floor) of other subjects.
   */
  private static final long MAX_SHARED_FLOOR_STEP = 100_000;

  private final EntryEdits edits;
  private final Set<Subject> retained = new LinkedHashSet<>();
  private final List<String> tenantPrefixes = new ArrayList<>();

  RetentionRules(EntryEdits edits) {
    this.edits = edits;
  }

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

  Outcome skipIds() {
    edits.retention = LegacyRule.skipIds(edits.retention);
    return Outcome.NO_IDS;
  }

  /** Selects subjects for {@link #finish}. */
  Outcome schedule(LogApplyRetention apply) {
    retained.addAll(apply.getSubjectsList().stream().map(Subject::accepted).toList());
    tenantPrefixes.addAll(apply.getTenantPrefixesList());
    return Outcome.NO_IDS;
  }

  /** Applies the policies after all commands, so that none sees a partially deleted subject. */
  void finish() {
    retained.stream().filter(edits.range::contains).forEach(this::retain);
  }

  /** Applies a subject's retention policy. */
  private void retain(Subject subject) {
    SubjectState state = edits.known(subject);
    RetentionPolicy policy = edits.retention.policy(subject);
    if (state == null || policy == null || edits.retention.isPaused()) {
      return;
    }
    // A bulk delete is possible only if this entry has not changed the subject, because all
    // affected rows must already be in the store.
    boolean isStored = !edits.subjects.containsKey(subject);
    SubjectSettings own = edits.settings(subject);
    RetentionPlan plan =
        RetentionPlan.of(
            new KnownSubject(subject, state, own),
            policy,
            edits.groups,
            edits.backlog.state(),
            edits.retention,
            edits.nowMillis);
    SubjectState after =
        edits.limits.enforce(
            subject,
            own.orElse(policy.limits()),
            edits.limits.purged(subject, state, plan.upToId()));
    if (after.firstId() > state.firstId()) {
      edits.keep(subject, state, edits.backlog.addSubject(subject, after));
      if (!edits.follows(LegacyRule.CAPPED_EXPIRATION)) {
        edits.endAging(subject, after);
      }
    }
    if (isStored
        && edits.removesLocally()
        && after.firstId() > after.lastId()
        && after.removableId() >= after.lastId()
        && after.isRemovalDue()) {
      edits.removeAll(subject, edits.subject(subject));
    }
    Retention raised =
        isStored && plan.forgets()
            ? withFloor(subject, policy, state.highestUsedId(subject, edits.retention))
            : null;
    if (raised != null) {
      edits.put(subject, edits.subject(subject));
      edits.forgotten.add(subject);
      if (edits.isTiered) {
        edits.backlog.addForgotten(subject, state);
      }
      edits.retention = raised;
      edits.work.forgotten(subject);
      edits.endAging(subject, after);
    } else if (RetentionPlan.mayOutliveMaxAge(after, policy, edits.retention)
        && edits.agingId(subject) == 0) {
      edits.put(subject, edits.subject(subject));
      edits.aging.put(subject, after.lastId());
    }
  }

  private @Nullable Retention withFloor(Subject subject, RetentionPolicy policy, long id) {
    if (edits.follows(LegacyRule.SHARED_ID_FLOORS)) {
      return edits.retention.withFloor(policy.subjects(), id);
    }
    String prefix =
        tenantPrefixes.stream().filter(subject.name()::startsWith).findFirst().orElse("");
    boolean getsOwnFloor =
        prefix.isEmpty()
            && id - Math.max(edits.retention.floor(subject), edits.backlog.state().idFloor())
                > MAX_SHARED_FLOOR_STEP;
    return edits.retention.withTenantFloor(
        getsOwnFloor ? SubjectPattern.only(subject) : policy.subjects(), prefix, id);
  }
}

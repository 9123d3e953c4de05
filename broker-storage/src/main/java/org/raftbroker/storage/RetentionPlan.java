package org.raftbroker.storage;

import java.util.concurrent.TimeUnit;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;

/**
 * The current effect of a retention policy on a subject, excluding message and byte limits. The
 * leader uses it to find subjects with removable data, and every replica recomputes it when it
 * applies the entry. Messages needed by a concurrent seek or a new group are therefore not removed.
 *
 * @param upToId the last ID to remove; less than the subject's first ID if there is nothing to
 *     remove
 * @param forgets whether the subject's rows are deleted
 */
public record RetentionPlan(long upToId, boolean forgets) {

  /** Computes the plan from the arguments only. May access the disk. */
  public static RetentionPlan of(
      KnownSubject known,
      RetentionPolicy policy,
      GroupView groups,
      ArchiveState archive,
      Retention retention,
      long nowMillis) {
    SubjectState state = known.state();
    long idleMillis = nowMillis - state.activeAtMillis();
    boolean isEmpty =
        archive.open()
            ? state.firstId() > state.lastId() && state.isArchivedBy(archive)
            : state.stored().messages() == 0 && !state.isRemovalDue();
    // With an archive, delete a subject's state only if its IDs are low enough. A recovery from the
    // archive loses the newest ID floors, but new IDs must still be higher than all previously
    // assigned IDs.
    boolean isLow =
        !archive.open()
            || state.highestUsedId(known.subject(), retention)
                <= Math.max(archive.idFloor(), retention.restoreFloor())
                    + ArchiveState.MAX_BACKLOG_IDS / 2;
    if (isEmpty
        && isLow
        && isOver(policy.forgetAfterSeconds(), idleMillis)
        && known.settings().equals(SubjectSettings.DEFAULT)
        && !isNeeded(known.subject(), state, groups)) {
      return new RetentionPlan(state.lastId(), true);
    }
    if (state.firstId() > state.lastId()) {
      return new RetentionPlan(0, false);
    }
    // An expired subject is purged first, and its state is deleted once the archive has removed its
    // rows.
    boolean isAboutToBeForgotten =
        state.hasExpiredInBothTiers(nowMillis)
            && isOver(policy.forgetAfterSeconds(), idleMillis)
            && !isNeeded(known.subject(), state, groups);
    if (isAboutToBeForgotten
        || isOver(known.settings().orElse(policy.limits()).maxAgeSeconds(), idleMillis)) {
      return new RetentionPlan(state.lastId(), false);
    }
    return new RetentionPlan(
        policy.removeSettled() && !groups.groupsOf(known.subject()).isEmpty()
            ? settledId(known.subject(), state, groups)
            : 0,
        false);
  }

  /**
   * Returns whether a subject may contain messages that predate its retention policy, and therefore
   * do not expire automatically. A subject whose messages all have the same publish time is removed
   * as a whole.
   */
  public static boolean mayOutliveMaxAge(
      SubjectState state, RetentionPolicy policy, Retention retention) {
    return policy.limits().maxAgeSeconds() > 0
        && state.firstId() <= state.lastId()
        && state.createdAtMillis() <= retention.changedAtMillis()
        && state.createdAtMillis() < state.head().millis();
  }

  private static boolean isOver(int limitSeconds, long millis) {
    return limitSeconds > 0 && millis >= TimeUnit.SECONDS.toMillis(limitSeconds);
  }

  /**
   * Returns whether a group still needs an empty subject. This is the case if the group's cursor in
   * the subject is stopped, or if a dead letter was resent to the subject.
   */
  private static boolean isNeeded(Subject subject, SubjectState state, GroupView groups) {
    for (Group group : groups.groupsOf(subject)) {
      Cursor cursor = groups.cursor(group, subject);
      boolean hasResent =
          cursor.backlog(state.firstId(), state.head().messageId()) > 0
              && cursor.mayBeResent(cursor.lowWatermark());
      if (cursor.isStopped() || hasResent) {
        return true;
      }
    }
    return false;
  }

  /**
   * Returns the ID up to which all groups have settled a subject, or its head if no group matches
   * it.
   */
  public static long settledId(Subject subject, SubjectState state, GroupView groups) {
    long settledId = state.lastId();
    for (Group group : groups.groupsOf(subject)) {
      // Until its scan completes, a group may have work that is missing from its index.
      if (group.progress().isSearching() || groups.pending(group, subject) != null) {
        settledId = Math.min(settledId, groups.cursor(group, subject).lowWatermark() - 1);
      }
    }
    return settledId;
  }
}

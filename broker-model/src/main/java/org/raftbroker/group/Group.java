package org.raftbroker.group;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.Tenants;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogGroupSettings;

/**
 * One shard's view of a consumer group, which is a queue over a set of subjects. Shard 0 holds the
 * authoritative definition, and the other shards hold copies. Identifiers are random, so that no
 * counter needs to be kept after a group is deleted.
 *
 * @param settings the settings, with all fields set
 * @param id the identifier under which dead letters are stored; generated when the group is created
 * @param epoch the identifier under which cursors are stored; regenerated on each group-wide seek
 * @param revision an identifier that is regenerated on each change; never {@link #NO_REVISION}
 * @param startMillis the group's start time. For a subject without a cursor, delivery starts at the
 *     first message published at or after this log time
 */
public record Group(
    String name,
    LogGroupSettings settings,
    long id,
    long epoch,
    long revision,
    long createdAtMillis,
    long startMillis,
    Progress progress) {
  /** The revision of a group that does not exist. */
  public static final long NO_REVISION = 0;

  /** Maximum number of groups per cluster. Every replica keeps all groups in memory. */
  public static final int MAX_COUNT = 4096;

  /** The header that carries the original ID of a resent dead letter. */
  public static final String RESENT_FROM = "raftbroker-resent-from";

  private static final int FAIR_BUCKETS = 256;

  /**
   * The number of quota slots charged for a group with fair scheduling. Such a group costs extra
   * because its index buckets use far more memory than a subject pattern does.
   */
  private static final int FAIR_GROUP_SLOTS = 16;

  public static long revisionOf(@Nullable Group group) {
    return group == null ? NO_REVISION : group.revision;
  }

  /** Returns the group's subjects and patterns as configured. */
  public List<String> subjects() {
    return settings.getSubjectsList();
  }

  public List<SubjectPattern> patterns() {
    return subjects().stream().map(SubjectPattern::accepted).toList();
  }

  /** Returns non-overlapping name prefixes that cover all of the group's subjects. */
  public List<String> prefixes() {
    return SubjectPattern.separate(patterns().stream().map(SubjectPattern::prefix));
  }

  public boolean covers(Subject subject) {
    for (String pattern : subjects()) {
      if (SubjectPattern.accepted(pattern).matches(subject)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Returns the number of quota slots that the group uses. The count depends on the number of
   * patterns, because patterns determine memory usage and matching time.
   */
  public int slots() {
    return buckets() == 1 ? subjects().size() : FAIR_GROUP_SLOTS;
  }

  /**
   * Returns the name of the tenant that is charged for the group: the owner of its first pattern.
   */
  public String tenant(Tenants tenants) {
    return subjects().isEmpty() ? "" : tenants.nameOf(SubjectPattern.accepted(subjects().get(0)));
  }

  /** Returns whether the group skips messages before a point in time. */
  public boolean hasStartTime() {
    return startMillis > 0;
  }

  public boolean isOrdered() {
    return !settings.getUnordered();
  }

  /**
   * Returns a subject's fairness key (its share): the leading tokens of its name up to the fairness
   * depth, or the whole name if it has no further tokens.
   */
  public String share(Subject subject) {
    int end = 0;
    for (int tokens = settings.getFairnessDepth(); tokens > 0; tokens--) {
      end = subject.name().indexOf('.', end) + 1;
      if (end == 0) {
        return subject.name();
      }
    }
    return subject.name().substring(0, end);
  }

  /** Returns the number of buckets in the group's pending-work index. */
  public int buckets() {
    return settings.getFairnessDepth() == 0 ? 1 : FAIR_BUCKETS;
  }

  /**
   * Returns a subject's bucket in the pending-work index. Fairness keys (shares) are hashed to
   * buckets. This lets the leader keep one key's large backlog from starving other keys, without
   * tracking every key (McKenney, Stochastic Fairness Queueing, 1990).
   */
  public int bucket(Subject subject) {
    return Math.floorMod(share(subject).hashCode(), buckets());
  }

  /** Returns the delay after a failed attempt, in milliseconds, without jitter. */
  public long backoffMillis(int attempt) {
    // The shift cannot overflow, because the delay fits in 27 bits and is shifted by at most 32.
    return Math.min(
        settings.getRetryMaxMillis(), settings.getRetryMinMillis() << Math.min(attempt - 1, 32));
  }

  public Group withSettings(LogGroupSettings changed, long newRevision) {
    return new Group(name, changed, id, epoch, newRevision, createdAtMillis, startMillis, progress);
  }

  /** Returns a copy of the group that discards its cursors and restarts at the given time. */
  public Group withSeek(long millis, long newRevision) {
    return new Group(
        name, settings, id, newRevision, newRevision, createdAtMillis, millis, progress);
  }

  /** Returns a copy of the group with the given shard-specific values. */
  public Group inShard(long ownStartMillis, Progress ownProgress) {
    return new Group(
        name, settings, id, epoch, revision, createdAtMillis, ownStartMillis, ownProgress);
  }

  public LogGroup toProto() {
    LogGroup.Builder proto = LogGroup.newBuilder();
    if (progress.searchedName() != null) {
      proto.setSearchedName(progress.searchedName());
    }
    return proto
        .setName(name)
        .setSettings(settings)
        .setId(id)
        .setEpoch(epoch)
        .setRevision(revision)
        .setCreatedAtMillis(createdAtMillis)
        .setStartMillis(startMillis)
        .setBacklog(progress.backlog())
        .setSettled(progress.settled())
        .setRemoved(progress.removed())
        .setStoppedSubjects(progress.stoppedSubjects())
        .setDeadLetters(progress.deadLetters())
        .build();
  }

  public static Group of(LogGroup proto) {
    return new Group(
        proto.getName(),
        proto.getSettings(),
        proto.getId(),
        proto.getEpoch(),
        proto.getRevision(),
        proto.getCreatedAtMillis(),
        proto.getStartMillis(),
        new Progress(
            proto.getBacklog(),
            proto.getSettled(),
            proto.getRemoved(),
            proto.getStoppedSubjects(),
            proto.getDeadLetters(),
            proto.hasSearchedName() ? proto.getSearchedName() : null));
  }
}

package org.raftbroker.group;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.Tenants;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogGroupSettings;

/**
 * A queue of the messages of some subjects, as one shard knows it. Shard 0 has the original and the
 * other shards have copies. Identities are random, so that no counter must outlive a deletion.
 *
 * @param settings with all fields set
 * @param id new with each creation; dead letters belong to it
 * @param epoch new with each creation and each seek of all subjects; cursors belong to it
 * @param revision new with each change; never {@link #NO_REVISION}
 * @param startMillis a subject without a cursor starts with the messages published at or after this
 *     log time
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

  /** Most groups of a cluster. Every replica has all of them in memory. */
  public static final int MAX_COUNT = 4096;

  /** The header of a resent dead letter that has its original ID. */
  public static final String RESENT_FROM = "raftbroker-resent-from";

  private static final int FAIR_BUCKETS = 256;

  /** The buckets of a fair group take far more memory than a pattern. */
  private static final int FAIR_GROUP_SLOTS = 16;

  public static long revisionOf(@Nullable Group group) {
    return group == null ? NO_REVISION : group.revision;
  }

  /** Returns its subjects and patterns, as they were given. */
  public List<String> subjects() {
    return settings.getSubjectsList();
  }

  public List<SubjectPattern> patterns() {
    return subjects().stream().map(SubjectPattern::accepted).toList();
  }

  /** Returns separate ranges of names that contain all its subjects. */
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

  /** Returns how much it counts against a share: memory and matching time grow with patterns. */
  public int slots() {
    return buckets() == 1 ? subjects().size() : FAIR_GROUP_SLOTS;
  }

  /** Returns the name of the tenant whose resources it uses: the owner of its first pattern. */
  public String tenant(Tenants tenants) {
    return subjects().isEmpty() ? "" : tenants.nameOf(SubjectPattern.accepted(subjects().get(0)));
  }

  public boolean isOrdered() {
    return !settings.getUnordered();
  }

  /**
   * Returns the beginning of a subject's name up to the dot at the fairness depth; the whole name
   * if it has no such dot.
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

  /** Returns into how many parts its index of pending work is divided. */
  public int buckets() {
    return settings.getFairnessDepth() == 0 ? 1 : FAIR_BUCKETS;
  }

  /**
   * Returns the part of the index that has a subject. Shares hash to buckets, so that a leader
   * finds a small share beside a flood without knowing all shares (McKenney, Stochastic Fairness
   * Queueing, 1990).
   */
  public int bucket(Subject subject) {
    return Math.floorMod(share(subject).hashCode(), buckets());
  }

  /** Returns the delay after a failed attempt, in milliseconds, without jitter. */
  public long backoffMillis(int attempt) {
    // A delay has at most 27 bits, so 32 more cannot overflow.
    return Math.min(
        settings.getRetryMaxMillis(), settings.getRetryMinMillis() << Math.min(attempt - 1, 32));
  }

  public Group withSettings(LogGroupSettings changed, long newRevision) {
    return new Group(name, changed, id, epoch, newRevision, createdAtMillis, startMillis, progress);
  }

  /** Returns the group without its cursors, starting again at a time. */
  public Group soughtTo(long millis, long newRevision) {
    return new Group(
        name, settings, id, newRevision, newRevision, createdAtMillis, millis, progress);
  }

  /** Returns the group with the values that differ from shard to shard. */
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

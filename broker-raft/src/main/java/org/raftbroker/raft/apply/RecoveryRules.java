package org.raftbroker.raft.apply;

import com.google.protobuf.ByteString;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.SubjectState.Gap;
import org.raftbroker.storage.VersionedMap;

/**
 * Computes the changes that a disaster recovery makes to a store before it becomes a replica. These
 * changes never pass through a log. Free of side effects; each instance computes one write.
 */
public final class RecoveryRules {
  /**
   * Minimum length of an ID range that is treated as a recovery gap. The catalog does not
   * distinguish gaps from reservations, so shorter ranges are treated as reservations.
   */
  private static final long MIN_GAP_IDS = 1_000;

  private static final int MAX_GAPS = 64;

  private final ShardView view;
  private final long term;
  private final long logIndex;
  private final GroupEdits groups;
  private final Map<Subject, SubjectState> subjects = new LinkedHashMap<>();
  private final Map<Subject, List<EvictedRange>> evicted = new LinkedHashMap<>();
  private long timeMillis;
  private int level;
  private Retention retention;
  private ArchiveState archive;
  private @Nullable VersionedMap clusterMap;
  private @Nullable SplitState split;

  public RecoveryRules(ShardView view, long term, long logIndex) {
    this.view = view;
    this.term = term;
    this.logIndex = logIndex;
    this.groups = new GroupEdits(view);
    this.timeMillis = view.lastTimeMillis();
    this.level = view.level();
    this.retention = view.retention();
    this.archive = view.archive();
  }

  /**
   * Skips IDs, pauses groups and retention, and starts a new incarnation of the archive. It also
   * raises the feature level, because older releases would ignore the skipped IDs.
   *
   * @param range the subjects that the shard keeps; the store may predate a split
   * @param newMap the cluster map for shard 0; null for other shards
   */
  public Changes recover(Recovery recovery, HashRange range, @Nullable ByteString newMap) {
    timeMillis = recovery.logMillis();
    level = Math.max(level, FeatureLevel.ISOLATION);
    long floor = LegacyRule.resolveFloor(retention, recovery.timeMillis()).restoreFloor();
    retention = retention.withRestoreFloor(Math.max(floor, archive.idFloor())).after(recovery);
    if (archive.open()) {
      archive =
          archive.withIncarnation(
              Incarnation.ofRecovery(
                  Math.max(recovery.timeMillis(), archive.incarnation().number() + 1)));
    }
    if (!range.equals(view.split().range())) {
      split = new SplitState(range, logIndex, true, SplitState.Pruned.NOTHING);
    }
    if (newMap != null) {
      // Raise the version to at least the recovery timestamp, because other nodes and shards may
      // have seen later versions in the lost history.
      clusterMap =
          new VersionedMap(
              Math.max(view.clusterMap().version() + 1, recovery.timeMillis()),
              newMap.asReadOnlyByteBuffer());
    }
    long version =
        newMap == null
            ? Retention.STALE_VERSION
            : Math.max(retention.version() + 1, recovery.timeMillis());
    retention =
        retention.withPolicies(version, retention.policies(), true, retention.changedAtMillis());
    view.groups("", Group.MAX_COUNT).forEach(group -> groups.replace(group.name(), paused(group)));
    return changes();
  }

  private static Group paused(Group group) {
    // Increment the revision deterministically, so that the group's copies in all shards still
    // match. Skip 0, which means that the group does not exist.
    long revision = group.revision() == -1 ? 1 : group.revision() + 1;
    return group.withSettings(group.settings().toBuilder().setPaused(true).build(), revision);
  }

  /** Loads the first page of a metadata snapshot into an empty store. */
  public Changes loadHeader(LogMetadataPage header, long pointMillis) {
    retention = Retention.of(header.getRetention());
    timeMillis =
        retention.recoveries().stream()
            .mapToLong(Recovery::logMillis)
            .reduce(pointMillis, Math::max);
    if (!header.getClusterMap().isEmpty()) {
      clusterMap = new VersionedMap(1, header.getClusterMap().asReadOnlyByteBuffer());
    }
    for (LogGroup saved : header.getGroupsList()) {
      // Start with a backlog of 0. The group's scan for pending work recomputes the backlog.
      Progress progress = new Progress(0, saved.getSettled(), saved.getRemoved(), 0, 0, "");
      groups.replace(saved.getName(), Group.of(saved).inShard(saved.getStartMillis(), progress));
    }
    return changes();
  }

  /**
   * Records which messages of imported subjects the archive must contain, so that a missing message
   * is reported as lost. IDs that may have expired stay unchecked.
   *
   * @param saved each subject's row in the catalog, and its row in the metadata snapshot
   */
  public Changes expectMessages(Map<ArchivedSubject, LogMetadataPage.SubjectRow> saved) {
    saved.forEach(this::expectMessages);
    return changes();
  }

  private void expectMessages(ArchivedSubject row, LogMetadataPage.SubjectRow saved) {
    SubjectState state = Objects.requireNonNull(view.subject(row.subject()));
    long knownId = Math.max(state.firstId() - 1, Math.min(saved.getKnownToId(), state.lastId()));
    long uncheckedId =
        row.defersRemovals()
            ? Math.max(knownId, Math.min(row.expiringId(), state.lastId()))
            : state.lastId();
    List<EvictedRange> ranges =
        Stream.concat(
                saved.getRangesList().stream()
                    .map(EvictedRange::of)
                    .filter(range ->
                        range.toId() >= state.firstId() && range.expiresByMillis() > timeMillis),
                EvictedRange.required(
                    uncheckedId + 1,
                    state.lastId(),
                    id -> view.nextReservedRange(row.subject(), id))
                    .stream())
            .toList();
    long expiresBy = ranges.stream().mapToLong(EvictedRange::expiresByMillis).max().orElse(0);
    evicted.put(row.subject(), ranges);
    subjects.put(row.subject(), state.restored(row, knownId + 1, uncheckedId, expiresBy));
  }

  /**
   * Returns the subjects in a metadata page that are halted by a dead letter and missing from the
   * catalog. These subjects must be imported without messages, or new messages would overtake the
   * dead letter.
   */
  public static List<AdoptedSubject> missingStoppedSubjects(
      ShardView view, LogMetadataPage page, HashRange range) {
    Map<Subject, AdoptedSubject> missing = new LinkedHashMap<>();
    for (LogMetadataPage.Row row : page.getRowsList()) {
      Subject subject = Subject.accepted(row.getSubject());
      Cursor cursor = Cursor.decode(row.hasCursor() ? row.getCursor().toByteArray() : null);
      if (cursor.isStopped() && range.contains(subject) && view.subject(subject) == null) {
        long lastId = Math.max(cursor.passedId(), view.retention().floor(subject));
        var empty =
            new ArchivedSubject(
                subject,
                lastId,
                lastId,
                0,
                0,
                0,
                0,
                lastId + 1,
                view.lastTimeMillis(),
                SubjectSettings.DEFAULT);
        missing.put(subject, new AdoptedSubject(empty, List.of(), false));
      }
    }
    return List.copyOf(missing.values());
  }

  /**
   * Loads the cursors and dead letters of a hash range, after the store has imported its subjects.
   */
  public Changes loadRows(LogMetadataPage page, HashRange range) {
    for (LogMetadataPage.Row row : page.getRowsList()) {
      Group group = Objects.requireNonNull(view.group(row.getGroup()));
      Subject subject = Subject.accepted(row.getSubject());
      if (row.hasDeadLetter() && range.contains(subject)) {
        groups.replaceDeadLetter(group, subject, row.getDeadLetter().getId(), row.getDeadLetter());
      } else if (row.hasCursor() && view.subject(subject) != null) {
        Cursor cursor = Cursor.decode(row.getCursor().toByteArray());
        groups.put(group, subject, cursor);
        groups.counts(group).stoppedSubjects += cursor.isStopped() ? 1 : 0;
      } else if (row.hasTimer() && view.subject(subject) != null) {
        Cursor cursor = groups.cursor(group, subject);
        LogMetadataPage.Timer timer = row.getTimer();
        groups
            .timers(group, subject)
            .add(
                cursor,
                new Cursor.Open(timer.getId(), timer.getFailures(), 0, timer.getDueMillis(), 0));
        groups.put(group, subject, cursor);
      }
    }
    return changes();
  }

  /**
   * Returns the state of an imported subject, with its longest reserved ranges converted to gaps.
   */
  static SubjectState withGaps(
      SubjectState adopted, SubjectState before, List<ReservedRange> reserved) {
    List<Gap> gaps =
        Stream.concat(
                before.kept().gaps().stream(),
                reserved.stream().map(run -> new Gap(run.fromId(), run.toId())))
            .filter(gap ->
                gap.toId() >= adopted.firstId() && gap.toId() - gap.fromId() + 1 >= MIN_GAP_IDS)
            .sorted(Comparator.comparingLong(gap -> gap.fromId() - gap.toId()))
            .limit(MAX_GAPS)
            .sorted(Comparator.comparingLong(Gap::fromId))
            .toList();
    SubjectState state = adopted;
    for (Gap gap : gaps) {
      state = state.withGap(gap);
    }
    return state;
  }

  private Changes changes() {
    return new Changes(
        term,
        logIndex,
        timeMillis,
        level,
        subjects,
        List.of(),
        List.of(),
        Map.of(),
        List.of(),
        List.of(),
        List.of(),
        List.of(),
        archive,
        List.of(),
        List.of(),
        new Changes.Kept(Map.of(), List.of(), Map.of(), List.of(), Map.of(), Set.of(), retention),
        new Changes.Tier(evicted, Map.of(), List.of()),
        clusterMap,
        groups.changes(List.of()),
        split);
  }
}

package org.raftbroker.server.restore;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.proto.log.LogMetadataPage.SubjectRow;
import org.raftbroker.proto.log.LogRecovery;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.staging.StagedReplica;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.RecoveryTables.Snapshot;

/**
 * Restores shards from the catalog's subjects and from the {@link MetadataSnapshots}. Message
 * bodies stay in Cassandra. Writes to neither database. Not thread-safe; blocks.
 *
 * @param firstMap the cluster map to use if there is no snapshot, as in a catalog written by
 *     release 1.1
 */
record DatabaseRestore(Catalog catalog, ClusterMap firstMap) {
  private static final int PAGE_SUBJECTS = 500;

  /** Reports the catalog's contents; empty if it contains no cluster. */
  Optional<SourceReport> report() throws IOException {
    RecoveryTables tables = catalog.recoveryTables();
    Map<Integer, LogPosition> positions =
        tables.positions().stream().collect(Collectors.toMap(LogPosition::shard, same -> same));
    if (!positions.containsKey(0)) {
      return Optional.empty();
    }
    List<Snapshot> snapshots = tables.snapshots();
    Layout layout = layout(snapshots, positions.values());
    ClusterMap map =
        ClusterMap.decode(firstPage(newest(snapshots, layout.range(0))).getClusterMap());
    List<SourceReport.Copy> copies = new ArrayList<>();
    for (int shard = 0; shard < layout.count(); shard++) {
      Snapshot snapshot = newest(snapshots, layout.range(shard));
      LogPosition position =
          positions.getOrDefault(shard, new LogPosition(shard, 0, -1, 0, OptionalLong.empty(), 0));
      copies.add(
          new SourceReport.Copy(
              ShardRecovery.newBuilder()
                  .setSource(Source.DATABASES)
                  .setBackupClusterId(map.id())
                  .setPointMillis(position.timeMillis())
                  .setSnapshotMillis(snapshot.takenAtMillis())
                  .build(),
              Math.min(position.timeMillis(), tables.lastChangeMillis(shard % firstShards())),
              position,
              firstPage(snapshot).getLogMillis()));
    }
    return Optional.of(
        new SourceReport(map.originId().isEmpty() ? map.id() : map.originId(), copies));
  }

  private Layout layout(List<Snapshot> snapshots, Collection<LogPosition> positions) {
    Layout layout = Layout.of(firstShards());
    for (Snapshot snapshot : snapshots) {
      int half = snapshot.range().modulus() / 2;
      layout =
          half < firstShards()
              ? layout
              : layout.atLeast(snapshot.range().number() % half + half + 1);
    }
    for (LogPosition position : positions) {
      // A shard has no time if a recovery has undone its split.
      layout = position.timeMillis() == 0 ? layout : layout.atLeast(position.shard() + 1);
    }
    return layout;
  }

  private LogMetadataPage firstPage(Snapshot snapshot) throws IOException {
    return SnapshotReader.header(catalog.recoveryTables(), snapshot);
  }

  /**
   * Returns the newest snapshot that covers a hash range, or an empty snapshot. It may predate a
   * split.
   */
  private static Snapshot newest(List<Snapshot> snapshots, HashRange range) {
    return snapshots.stream()
        .filter(snapshot ->
            snapshot.range().modulus() <= range.modulus()
                && range.number() % snapshot.range().modulus() == snapshot.range().number())
        .max(Comparator.comparingLong(Snapshot::takenAtMillis))
        .orElse(new Snapshot(range, 0, List.of()));
  }

  void stage(RecoveryPlan plan, HashRange range, StagedReplica replica) throws IOException {
    Snapshot snapshot = newest(catalog.recoveryTables().snapshots(), range);
    Incarnation incarnation = Incarnation.ofRecovery(plan.getTimeMillis());
    // Download the snapshot first, because during a recovery drill the original cluster keeps
    // running and soon replaces the snapshot.
    Path file = replica.scratchFile();
    SnapshotReader.download(catalog.recoveryTables(), snapshot, file);
    try (InputStream in = Files.newInputStream(file)) {
      LogMetadataPage header = header(LogMetadataPage.parseDelimitedFrom(in), range);
      long pointMillis =
          Math.max(snapshot.takenAtMillis(), plan.getShards(range.number()).getPointMillis());
      replica.write(rules -> rules.loadHeader(header, pointMillis));
      adoptSubjects(incarnation, range, new SavedSubjects(header, in), plan.getDrill(), replica);
    }
    try (InputStream in = Files.newInputStream(file)) {
      while (in.available() > 0) {
        LogMetadataPage page = LogMetadataPage.parseDelimitedFrom(in);
        replica.apply(
            Command.adoptSubjects(
                incarnation, RecoveryRules.missingStoppedSubjects(replica.view(), page, range)));
        replica.write(rules -> rules.loadRows(page, range));
      }
    }
    replica.apply(Command.openArchive(incarnation.number()));
    replica.apply(Command.markArchived(0)); // so that the catalog records a recovery point
    while (!replica.view().searchingGroups().isEmpty()) {
      replica.apply(Command.expire(1)); // advances the groups' scan for pending work
    }
  }

  /** Fills in a snapshot's first page with the data available in a release 1.1 catalog. */
  private LogMetadataPage header(@Nullable LogMetadataPage saved, HashRange range) {
    LogMetadataPage.Builder header =
        saved != null
            ? saved.toBuilder()
            : LogMetadataPage.newBuilder()
                .setClusterMap(firstMap.withArchiveId(catalog.archiveId()).encode());
    long incarnation =
        catalog.shard(range.number() % firstShards()).map(ArchivedShard::incarnation).orElse(0L);
    long floor = LegacyFormat.idFloor(new Incarnation(incarnation, 0));
    header
        .getRetentionBuilder()
        .setRestoreFloor(Math.max(floor, header.getRetention().getRestoreFloor()));
    // Only this restore determines whether the archive is incomplete.
    header
        .getRetentionBuilder()
        .getRecoveriesBuilderList()
        .forEach(LogRecovery.Builder::clearArchiveIncomplete);
    return header.build();
  }

  private void adoptSubjects(
      Incarnation incarnation,
      HashRange range,
      SavedSubjects saved,
      boolean isDrill,
      StagedReplica replica)
      throws IOException {
    List<ArchivedSubject> page;
    String after = "";
    do {
      page = catalog.subjects(range.number() % firstShards(), after, PAGE_SUBJECTS);
      Map<Subject, List<ReservedRange>> reserved =
          catalog.reserved(page.stream().map(ArchivedSubject::subject).toList());
      Map<ArchivedSubject, SubjectRow> own = new LinkedHashMap<>();
      List<Command.AdoptedSubject> adopted = new ArrayList<>();
      for (ArchivedSubject row : page) {
        if (range.contains(row.subject())) {
          SubjectRow inSnapshot = saved.find(row.subject());
          // The catalog's first ID may reflect removals after the snapshot.
          long firstId =
              saved.isComplete && row.defersRemovals()
                  ? Math.max(
                      row.removedId() + 1, Math.min(inSnapshot.getFirstId(), row.lastId() + 1))
                  : row.firstId();
          own.put(row, inSnapshot);
          adopted.add(adopted(row, firstId, reserved.getOrDefault(row.subject(), List.of())));
        }
        after = row.subject().name();
      }
      replica.apply(Command.adoptSubjects(incarnation, adopted));
      if (!isDrill) { // during a drill, the original cluster keeps deleting messages
        replica.write(rules -> rules.expectMessages(own));
      }
    } while (page.size() == PAGE_SUBJECTS);
  }

  /** Reads the subjects of a snapshot in name order, one page at a time. */
  private static final class SavedSubjects {
    final boolean isComplete;
    private final InputStream pages;
    private final Deque<SubjectRow> rows = new ArrayDeque<>();

    SavedSubjects(LogMetadataPage header, InputStream pages) {
      this.isComplete = header.getLogMillis() != 0;
      this.pages = pages;
    }

    /** Skips to a subject, and returns its row or an empty row. */
    SubjectRow find(Subject subject) throws IOException {
      ByteString name = ByteString.copyFromUtf8(subject.name());
      while (!rows.isEmpty() || readPage()) {
        int order =
            ByteString.unsignedLexicographicalComparator()
                .compare(rows.element().getNameBytes(), name);
        if (order > 0) {
          break;
        }
        SubjectRow row = rows.remove();
        if (order == 0) {
          return row;
        }
      }
      return SubjectRow.getDefaultInstance();
    }

    private boolean readPage() throws IOException {
      LogMetadataPage page = LogMetadataPage.parseDelimitedFrom(pages);
      return page != null && rows.addAll(page.getSubjectsList());
    }
  }

  /** Converts a catalog row to a restored subject, treating its unarchived IDs as reserved. */
  private static Command.AdoptedSubject adopted(
      ArchivedSubject row, long firstId, List<ReservedRange> archived) {
    List<ReservedRange> reserved = new ArrayList<>();
    for (ReservedRange run : archived) {
      if (run.fromId() <= row.archivedId()) { // in a drill, a range may be newer than the row
        reserved.add(
            new ReservedRange(row.subject(), run.fromId(), Math.min(run.toId(), row.archivedId())));
      }
    }
    if (row.lastId() > row.archivedId()) {
      reserved.add(new ReservedRange(row.subject(), row.archivedId() + 1, row.lastId()));
    }
    return new Command.AdoptedSubject(
        new ArchivedSubject(
            row.subject(),
            row.lastId(),
            row.lastId(),
            row.archivedMessageId(),
            row.archivedChecksum(),
            row.messages(),
            row.bytes(),
            firstId,
            // Undo a deletion after the snapshot. The original creation time is unknown.
            Math.max(row.createdAtMillis(), firstId < row.firstId() ? 1 : 0),
            row.settings()),
        reserved,
        false);
  }

  private int firstShards() {
    return firstMap.placements().size();
  }
}

package org.raftbroker.server.restore;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.staging.StagedReplica;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.postgres.PostgresCatalog;
import org.raftbroker.storage.postgres.RecoveryTables.Snapshot;

/**
 * Restores shards from the catalog's subjects and from the {@link MetadataSnapshots}. Message
 * bodies stay in Cassandra. Writes to neither database. Not thread-safe; blocks.
 *
 * @param firstMap the cluster map to use if there is no snapshot, as in a catalog written by
 *     release 1.1
 */
record DatabaseRestore(PostgresCatalog catalog, ClusterMap firstMap) {
  private static final int PAGE_SUBJECTS = 500;

  /**
   * Returns the recovery point available from the databases for each shard; empty if they contain
   * no cluster.
   */
  List<ShardRecovery> offers() {
    if (catalog.shard(0).isEmpty()) {
      return List.of();
    }
    List<Snapshot> snapshots = catalog.recoveryTables().snapshots();
    Layout layout = Layout.of(firstShards());
    for (Snapshot snapshot : snapshots) {
      int half = snapshot.range().modulus() / 2;
      layout =
          half < firstShards()
              ? layout
              : layout.atLeast(snapshot.range().number() % half + half + 1);
    }
    List<ShardRecovery> offers = new ArrayList<>();
    for (int shard = 0; shard < layout.count(); shard++) {
      offers.add(
          ShardRecovery.newBuilder()
              .setSource(Source.DATABASES)
              .setPointMillis(catalog.shard(shard).map(ArchivedShard::archivedAtMillis).orElse(0L))
              .setSnapshotMillis(
                  newest(snapshots, layout.range(shard)).map(Snapshot::takenAtMillis).orElse(0L))
              .build());
    }
    return offers;
  }

  /** Returns the newest snapshot that covers a hash range. The snapshot may predate a split. */
  private static Optional<Snapshot> newest(List<Snapshot> snapshots, HashRange range) {
    return snapshots.stream()
        .filter(
            snapshot ->
                snapshot.range().modulus() <= range.modulus()
                    && range.number() % snapshot.range().modulus() == snapshot.range().number())
        .max(Comparator.comparingLong(Snapshot::takenAtMillis));
  }

  void stage(RecoveryPlan plan, HashRange range, StagedReplica replica) throws IOException {
    Snapshot snapshot =
        newest(catalog.recoveryTables().snapshots(), range)
            .orElse(new Snapshot(range, 0, List.of()));
    Incarnation incarnation = Incarnation.ofRecovery(plan.getTimeMillis());
    // Download the snapshot first, because during a recovery drill the original cluster keeps
    // running and soon replaces the snapshot.
    Path file = replica.scratchFile();
    try (OutputStream out = Files.newOutputStream(file)) {
      for (String hash : snapshot.pages()) {
        LogMetadataPage.parseFrom(catalog.recoveryTables().page(snapshot.range(), hash))
            .writeDelimitedTo(out);
      }
    }
    try (InputStream in = Files.newInputStream(file)) {
      LogMetadataPage header = header(LogMetadataPage.parseDelimitedFrom(in), range);
      long pointMillis =
          Math.max(snapshot.takenAtMillis(), plan.getShards(range.number()).getPointMillis());
      replica.write(rules -> rules.loadHeader(header, pointMillis));
      adoptSubjects(incarnation, range, replica);
      for (int i = 1; i < snapshot.pages().size(); i++) {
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
    long floor = new ArchiveState(new Incarnation(incarnation, 0), true).idFloor();
    header
        .getRetentionBuilder()
        .setRestoreFloor(Math.max(floor, header.getRetention().getRestoreFloor()));
    return header.build();
  }

  private void adoptSubjects(Incarnation incarnation, HashRange range, StagedReplica replica) {
    List<ArchivedSubject> page;
    String after = "";
    do {
      page = catalog.subjects(range.number() % firstShards(), after, PAGE_SUBJECTS);
      List<ArchivedSubject> own =
          page.stream().filter(row -> range.contains(row.subject())).toList();
      Map<Subject, List<ReservedRange>> reserved =
          catalog.reserved(own.stream().map(ArchivedSubject::subject).toList());
      replica.apply(
          Command.adoptSubjects(
              incarnation,
              own.stream()
                  .map(row -> adopted(row, reserved.getOrDefault(row.subject(), List.of())))
                  .toList()));
      after = page.isEmpty() ? after : page.get(page.size() - 1).subject().name();
    } while (page.size() == PAGE_SUBJECTS);
  }

  /** Converts a catalog row to a restored subject, treating its unarchived IDs as reserved. */
  private static Command.AdoptedSubject adopted(ArchivedSubject row, List<ReservedRange> archived) {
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
            row.firstId(),
            row.createdAtMillis(),
            row.settings()),
        reserved,
        false);
  }

  private int firstShards() {
    return firstMap.placements().size();
  }
}

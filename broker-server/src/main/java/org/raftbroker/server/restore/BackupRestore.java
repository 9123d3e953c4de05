package org.raftbroker.server.restore;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.DSYNC;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.backup.RestorePoint;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.backup.StoredEntry;
import org.raftbroker.proto.backup.StoredFile;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.raft.staging.StagedShards;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Restores shards from a backup target. Not thread-safe; blocks. */
record BackupRestore(Repository repository, Consumer<String> progress) {
  private static final Logger log = LoggerFactory.getLogger(BackupRestore.class);

  /** Reports the backup for a point in time; {@code until} is null for the latest point. */
  SourceReport report(@Nullable Instant until, int firstShards) throws IOException {
    RestorePoint point = repository.point(until);
    Instant lost = until == null ? repository.timesWithoutManifest().higher(point.until()) : null;
    if (lost != null) {
      throw new BackupException(
          ("the manifest of the latest backup, %s, is missing; to restore the previous"
                  + " backup, set restore.until to %s")
              .formatted(lost, point.until()));
    }
    Backup backup = repository.backup(point.backup());
    if (backup.firstShards() != firstShards) {
      throw new BackupException(
          ("the backed-up cluster was bootstrapped with %s shards; set cluster.shards to"
                  + " match, and empty node.dataDir")
              .formatted(backup.firstShards()));
    }
    repository.requireComplete(backup, point.until());
    Manifest manifest = backup.manifest();
    ShardRecovery shard =
        ShardRecovery.newBuilder()
            .setSource(Source.BACKUP)
            .setBackupClusterId(manifest.getClusterId())
            .setSnapshotMillis(point.backup().toEpochMilli())
            .setPointMillis(point.until().toEpochMilli())
            .build();
    return new SourceReport(
        manifest.getOriginId().isEmpty() ? manifest.getClusterId() : manifest.getOriginId(),
        Collections.nCopies(manifest.getShardsCount(), SourceReport.Copy.of(shard)));
  }

  /**
   * Stages this node's replicas, and replays the splits of every shard that is restored from the
   * backup.
   */
  void stage(RecoveryPlan plan, ShardRecovery point, String selfId, StagedShards shards)
      throws IOException {
    // The lease is never released, because other members may not have started reading the backup
    // yet.
    if (!repository.leases().acquire("restore")) {
      log.atWarn()
          .log(
              "the backup target is not writable; make sure that nothing prunes it during the"
                  + " restore");
    }
    Backup backup = repository.backup(Instant.ofEpochMilli(point.getSnapshotMillis()));
    List<Backup.Segment> segments = backup.logUntil(Instant.ofEpochMilli(point.getPointMillis()));
    for (int shard = 0; shard < plan.getShardsCount(); shard++) {
      if (plan.getShards(shard).getSource() == Source.BACKUP
          && plan.getShards(shard).getMembersList().contains(selfId)) {
        Path files = shards.downloadDirectory(shard + "." + point.getSnapshotMillis());
        int stored = shard;
        while (stored >= backup.manifest().getShardsCount()) {
          stored = shards.layout().parentOf(stored).number();
        }
        download(shard, backup.manifest().getShards(stored).getFilesList(), files);
        shards.addFrom(stored, shard, files);
      }
    }
    for (Backup.Segment segment : segments) {
      progress.accept("restoring the log, now at " + segment.until());
      for (StoredEntry entry : repository.get(backup.time(), segment).getEntriesList()) {
        var encoded = new EncodedEntry(entry.getTerm(), entry.getIndex(), entry.getContent());
        shards.applyToDescendants(entry.getShard(), encoded, point.getPointMillis());
        if (RecoveryPlans.sourceOf(plan, shards.layout(), entry.getShard()).getSource()
            == Source.BACKUP) {
          shards.apply(entry.getShard(), encoded, point.getPointMillis());
        }
      }
    }
  }

  /** Downloads a shard's files, skipping files that an earlier attempt downloaded completely. */
  private void download(int shard, List<StoredFile> files, Path directory) throws IOException {
    long leftBytes = files.stream().mapToLong(StoredFile::getBytes).sum();
    Path draft = directory.resolve("draft");
    for (StoredFile file : files) {
      progress.accept("restoring shard %s, %s MiB remaining".formatted(shard, leftBytes >> 20));
      leftBytes -= file.getBytes();
      if (!file.getName().matches("[A-Za-z0-9][A-Za-z0-9.-]*")) {
        throw new BackupException("the backup contains an invalid file name: " + file.getName());
      }
      Path complete = directory.resolve(file.getName());
      if (Files.exists(complete) && Files.size(complete) == file.getBytes()) {
        continue;
      }
      try (OutputStream out =
          Files.newOutputStream(draft, CREATE, TRUNCATE_EXISTING, WRITE, DSYNC)) {
        for (Part part : Part.of(file)) {
          out.write(repository.get(part).toByteArray());
        }
      }
      Files.move(draft, complete, StandardCopyOption.ATOMIC_MOVE);
    }
  }
}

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
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.backup.RestorePoint;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.backup.StoredEntry;
import org.raftbroker.proto.backup.StoredFile;
import org.raftbroker.raft.BackupSource.EncodedEntry;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.raft.placement.Placement;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.raft.ratis.StagedShards;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Restores this node's first replicas. Each first member does so by itself, after all have agreed
 * on the point, so the new cluster has all its copies before it acknowledges anything. One thread
 * at a time may call the methods that block; any thread may call the others.
 */
public final class Restore {
  private static final Logger log = LoggerFactory.getLogger(Restore.class);

  /** After a failure, so that an unusable backup is not read again without a break. */
  private static final Duration PAUSE = Duration.ofSeconds(15);

  private final RestoreConfig config;
  private final RatisNode ratis;
  private final ClusterMap firstMap;
  private final String selfId;

  private volatile @Nullable RestorePoint proposed;
  private volatile @Nullable String progress;
  private @Nullable BackupException failure;
  private long failedNanos;
  private String staged = "";
  private ClusterMap stagedMap;

  private interface Step {
    void run(Repository repository) throws IOException;
  }

  /**
   * @param firstMap the map that the new cluster would start with if it were empty
   */
  public Restore(RestoreConfig config, RatisNode ratis, ClusterMap firstMap, String selfId) {
    this.config = config;
    this.ratis = ratis;
    this.firstMap = firstMap;
    this.stagedMap = firstMap;
    this.selfId = selfId;
  }

  /** Returns the map of a new cluster, with what it keeps of an earlier one. */
  public static ClusterMap inherit(ClusterMap fresh, ClusterMap earlier) {
    return fresh
        .withAccessPolicy(earlier.accessPolicy())
        .withLevels(earlier.levels().restored())
        .withBackupMillis(earlier.backupMillis())
        .withArchiveId(earlier.archiveId());
  }

  /** Returns the map that a cluster begins with, after {@link #stage} unless the point is empty. */
  public ClusterMap firstMap(String point) {
    return point.isEmpty() ? firstMap : stagedMap;
  }

  /** Returns the point that this node proposes, as text; empty if it restores nothing. */
  public String proposal() {
    RestorePoint point = proposed;
    if (point == null) {
      return config.from().isEmpty() ? "" : "not chosen yet";
    }
    return point.toString();
  }

  /** Returns what a restore in progress does, for people; null if there is none. */
  public @Nullable String progress() {
    return progress;
  }

  /**
   * Chooses the point to propose. Blocks. While a backup still grows, the members find different
   * latest points; each then takes the earliest.
   *
   * @param others the proposals of the other first members
   */
  public void propose(Collection<String> others) throws IOException {
    if (config.from().isEmpty()) {
      return;
    }
    if (proposed == null) {
      attempt(repository -> proposed = repository.point(config.until()));
    }
    if (config.until() == null) {
      List<RestorePoint> points = new ArrayList<>(List.of(RestorePoint.parse(proposal())));
      others.stream().filter(RestorePoint::isOne).map(RestorePoint::parse).forEach(points::add);
      points.sort(Comparator.comparing(RestorePoint::until).thenComparing(RestorePoint::backup));
      proposed = points.get(0);
    }
  }

  /**
   * Restores the point on which the first members have agreed. Blocks, perhaps for hours.
   *
   * @return false if that was done already
   */
  public boolean stage(String agreed) throws IOException {
    if (agreed.equals(staged)) {
      return false;
    }
    if (config.from().isEmpty()) {
      throw new BackupException(
          "the other nodes have restored the backup " + agreed + "; set restore.from here, too");
    }
    RestorePoint point = RestorePoint.parse(agreed);
    if (config.until() != null && !point.until().equals(config.until())) {
      throw new BackupException(
          "the other nodes have restored the backup %s, but restore.until is %s here; change it, or empty all nodes"
              .formatted(agreed, config.until()));
    }
    staged = "";
    attempt(repository -> stage(repository, point));
    staged = agreed;
    log.atInfo()
        .addKeyValue("backup", point.backup())
        .addKeyValue("until", point.until())
        .log(
            "backup restored; groups are paused; keys and permissions that were revoked after this time are valid again, so revoke them again");
    return true;
  }

  private void attempt(Step step) throws IOException {
    if (failure != null && System.nanoTime() - failedNanos < PAUSE.toNanos()) {
      throw failure;
    }
    try (Repository repository = Repository.at(config.from())) {
      step.run(repository);
    } catch (IOException | RuntimeException e) {
      String why = e instanceof IOException io ? BackupException.text(io) : text(e);
      failure = new BackupException("cannot restore (restore.from): " + why);
      failedNanos = System.nanoTime();
      throw failure;
    } finally {
      progress = null;
    }
  }

  private static String text(Exception e) {
    return Objects.requireNonNullElse(e.getMessage(), e.toString());
  }

  private void stage(Repository repository, RestorePoint point) throws IOException {
    Backup backup = repository.backup(point.backup());
    Layout layout = layout(backup);
    ClusterMap empty =
        ClusterMap.of(firstMap.replicas(), layout.count(), firstMap.members().values());
    ClusterMap placed = empty.withPlacements(Placement.of(empty));
    List<Backup.Segment> segments = backup.logUntil(point.until());
    try (StagedShards shards = ratis.stage(layout)) {
      for (int shard = 0; shard < layout.count(); shard++) {
        if (placed.isPlacedOn(shard, selfId)) {
          Path files = ratis.stagingDirectory(shard + "." + point.backup().toEpochMilli());
          download(repository, shard, backup.manifest().getShards(shard).getFilesList(), files);
          shards.add(shard, files);
        }
      }
      for (Backup.Segment segment : segments) {
        progress = "restoring the log, now at " + segment.until();
        for (StoredEntry entry : repository.get(point.backup(), segment).getEntriesList()) {
          shards.apply(
              entry.getShard(),
              new EncodedEntry(entry.getTerm(), entry.getIndex(), entry.getContent()),
              point.until().toEpochMilli());
        }
      }
      stagedMap = placed.withShards(shards.layout());
      shards.finish(earlier -> inherit(stagedMap, earlier));
    }
  }

  private Layout layout(Backup backup) throws BackupException {
    Layout layout = new Layout(backup.firstShards(), backup.manifest().getShardsCount());
    if (layout.first() != firstMap.placements().size()) {
      throw new BackupException(
          "the backup's cluster began with %s shards; set cluster.shards to that, and empty node.dataDir"
              .formatted(layout.first()));
    }
    return layout;
  }

  /** Keeps the files that an earlier attempt has completed. */
  private void download(Repository repository, int shard, List<StoredFile> files, Path directory)
      throws IOException {
    long leftBytes = files.stream().mapToLong(StoredFile::getBytes).sum();
    Path draft = directory.resolve("draft");
    for (StoredFile file : files) {
      progress = "restoring shard %s, %s MiB to go".formatted(shard, leftBytes >> 20);
      leftBytes -= file.getBytes();
      if (!file.getName().matches("[A-Za-z0-9][A-Za-z0-9.-]*")) {
        throw new BackupException("the backup has a file with the name " + file.getName());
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

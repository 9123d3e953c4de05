package org.raftbroker.cli.backup;

import com.google.common.util.concurrent.RateLimiter;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.NavigableSet;
import java.util.Queue;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.cli.backup.BackupNodes.Response;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.ProgressBar;
import org.raftbroker.cli.framework.Terminal;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Checkpoint;
import org.raftbroker.proto.admin.CheckpointFile;
import org.raftbroker.proto.admin.CreateCheckpointRequest;
import org.raftbroker.proto.admin.DeleteCheckpointRequest;
import org.raftbroker.proto.admin.ReadCheckpointRequest;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.backup.ShardFiles;
import org.raftbroker.proto.backup.StoredFile;

/**
 * Creates one backup. The shards' checkpoints are taken sequentially, and replaying the copied log
 * brings all shards to the same point in time, so publishes are never blocked. Not thread-safe.
 */
final class BackupRun {
  private final BackupNodes nodes;
  private final Repository repository;
  private final long bytesPerSecond;
  private final Terminal terminal;
  private final List<Response<Checkpoint>> checkpoints = new ArrayList<>();

  /**
   * A finished backup.
   *
   * @param sentBytes the number of checkpoint bytes that had to be uploaded, out of a total of
   *     {@code bytes}
   * @param log the log copy, which the caller must close
   */
  record Result(Instant time, long bytes, long sentBytes, LogCopy log) {}

  private record Missing(Response<Checkpoint> from, String file, Part part) {}

  BackupRun(BackupNodes nodes, Repository repository, long bytesPerSecond, Terminal terminal) {
    this.nodes = nodes;
    this.repository = repository;
    this.bytesPerSecond = bytesPerSecond;
    this.terminal = terminal;
  }

  /**
   * Creates the backup.
   *
   * @param follow whether to keep copying the log afterwards
   * @param keep the retention period. After a repository error, older backups are pruned in case
   *     the repository is full
   */
  Result create(boolean follow, @Nullable Duration keep) throws IOException, InterruptedException {
    Manifest previous = previous();
    Manifest interrupted = repository.interrupted();
    try {
      Manifest manifest = takeCheckpoints(interrupted == null ? previous : interrupted);
      requireSameCluster(manifest, previous);
      Instant time =
          Instant.ofEpochMilli(
              checkpoints.stream()
                  .mapToLong(one -> one.value().getTimeMillis())
                  .max()
                  .orElseThrow());
      try {
        return write(time, manifest, follow);
      } catch (IOException e) {
        makeRoom(time, keep, e);
        throw e;
      }
    } finally {
      deleteCheckpoints();
    }
  }

  /**
   * Rejects a repository that holds another cluster's backups. Otherwise, backups of an empty
   * cluster with the same name would supersede the real backups and cause them to be pruned.
   */
  private void requireSameCluster(Manifest manifest, @Nullable Manifest previous)
      throws BackupException {
    if (previous != null && !originOf(previous).equals(originOf(manifest))) {
      throw new BackupException(
          ("%s contains backups of cluster \"%s\" with ID %s, but this cluster's ID is %s; give"
                  + " each cluster its own target")
              .formatted(
                  repository,
                  previous.getCluster(),
                  previous.getClusterId(),
                  manifest.getClusterId()));
    }
  }

  /** Returns the ID of the original cluster, which all clusters recovered from it inherit. */
  private static String originOf(Manifest manifest) {
    return manifest.getOriginId().isEmpty() ? manifest.getClusterId() : manifest.getOriginId();
  }

  private Result write(Instant time, Manifest manifest, boolean follow)
      throws IOException, InterruptedException {
    Set<String> stored = repository.begin(time, manifest);
    List<Checkpoint> taken = checkpoints.stream().map(Response::value).toList();
    LogCopy log = new LogCopy(nodes, repository, time, taken, this::warn);
    try {
      log.reachBackup();
      if (follow) {
        log.startFollowing(); // start before the nodes compact their logs
      }
      long sentBytes = copy(missing(manifest, stored));
      repository.finish(time, manifest);
      return new Result(time, Backup.bytes(manifest), sentBytes, log);
    } catch (IOException | InterruptedException | RuntimeException e) {
      log.close();
      throw e;
    }
  }

  /** Prunes old backups. The failed backup keeps its parts, so that the next run resumes it. */
  private void makeRoom(Instant failed, @Nullable Duration keep, IOException failure) {
    try {
      if (keep != null) {
        repository
            .prune(Collections.min(List.of(failed, Instant.now())).minus(keep))
            .forEach(time -> warn("deleted the old backup " + time));
      }
    } catch (IOException e) {
      failure.addSuppressed(e);
    }
  }

  private void warn(String text) {
    terminal.note("warning: " + text);
  }

  /** Returns the newest backup's manifest; null if no readable manifest exists. */
  private @Nullable Manifest previous() throws IOException {
    NavigableSet<Instant> times = repository.times();
    try {
      return times.isEmpty() ? null : repository.backup(times.last()).manifest();
    } catch (BackupException.Damaged e) {
      warn(BackupException.text(e));
      return null;
    }
  }

  private Manifest takeCheckpoints(@Nullable Manifest previous) throws InterruptedException {
    Manifest.Builder manifest = Manifest.newBuilder().setCluster(nodes.cluster());
    for (int shard = 0; shard < nodes.shards(); shard++) {
      // Prefer the replica that the previous run used. Another replica has different files,
      // which would all have to be uploaded.
      String sameMember =
          previous != null && shard < previous.getShardsCount()
              ? previous.getShards(shard).getMemberId()
              : "";
      Response<Checkpoint> checkpoint =
          nodes.ask(
              shard,
              sameMember,
              AdminGrpc.getCreateCheckpointMethod(),
              CreateCheckpointRequest.newBuilder()
                  .setShard(shard)
                  .setShards(nodes.shards())
                  .build());
      checkpoints.add(checkpoint);
      manifest.setOriginId(checkpoint.value().getOriginId());
      manifest.setClusterId(
          checkpoint.value().getClusterId()); // LogCopy checks that all shards match
      // Record the initial shard count only after a split, so that version 1.0 can still read
      // backups of clusters that were never split.
      if (checkpoint.value().getFirstShards() < nodes.shards()) {
        manifest.setFirstShards(checkpoint.value().getFirstShards());
      }
      ShardFiles.Builder files = manifest.addShardsBuilder().setMemberId(checkpoint.node().id());
      for (CheckpointFile file : checkpoint.value().getFilesList()) {
        files
            .addFilesBuilder()
            .setName(file.getName())
            .setTag(file.getTag())
            .setBytes(file.getBytes());
      }
    }
    return manifest.build();
  }

  /**
   * Returns the file parts that are not in the repository yet. Parts of different shards are
   * interleaved, so that no checkpoint is idle long enough to be discarded.
   */
  private List<Missing> missing(Manifest manifest, Set<String> stored) {
    List<Queue<Missing>> byShard = new ArrayList<>();
    for (int shard = 0; shard < checkpoints.size(); shard++) {
      Queue<Missing> parts = new ArrayDeque<>();
      for (StoredFile file : manifest.getShards(shard).getFilesList()) {
        for (Part part : Part.of(file)) {
          if (!stored.contains(part.name())) {
            parts.add(new Missing(checkpoints.get(shard), file.getName(), part));
          }
        }
      }
      byShard.add(parts);
    }
    List<Missing> runRoundRobin = new ArrayList<>();
    for (byShard.removeIf(Queue::isEmpty); !byShard.isEmpty(); byShard.removeIf(Queue::isEmpty)) {
      byShard.forEach(parts -> runRoundRobin.add(parts.remove()));
    }
    return runRoundRobin;
  }

  private long copy(List<Missing> parts) throws IOException, InterruptedException {
    long bytes = parts.stream().mapToLong(missing -> missing.part.bytes()).sum();
    RateLimiter rate = RateLimiter.create((double) bytesPerSecond);
    try (ProgressBar progress = new ProgressBar(terminal, bytes)) {
      for (Missing missing : parts) {
        ByteString content = ByteString.EMPTY;
        while (content.size() < missing.part.bytes()) {
          ByteString more = read(missing, missing.part.offset() + content.size());
          content = content.concat(more);
          progress.add(more.size());
          rate.acquire(more.size());
        }
        repository.put(missing.part, content.substring(0, missing.part.bytes()));
      }
    }
    return bytes;
  }

  private ByteString read(Missing missing, long offset) throws IOException, InterruptedException {
    ReadCheckpointRequest request =
        ReadCheckpointRequest.newBuilder()
            .setId(missing.from.value().getId())
            .setFile(missing.file)
            .setOffset(offset)
            .build();
    ByteString content =
        nodes
            .call(missing.from.node().address(), AdminGrpc.getReadCheckpointMethod(), request)
            .getContent();
    if (content.isEmpty()) {
      throw new BackupException(
          "%s at %s is shorter than its reported size"
              .formatted(missing.file, missing.from.node().id()));
    }
    return content;
  }

  private void deleteCheckpoints() throws InterruptedException {
    for (Response<Checkpoint> checkpoint : checkpoints) {
      try {
        var _ =
            nodes.call(
                checkpoint.node().address(),
                AdminGrpc.getDeleteCheckpointMethod(),
                DeleteCheckpointRequest.newBuilder().setId(checkpoint.value().getId()).build());
      } catch (Failure unreachable) {
        // Ignore the failure: the node deletes the checkpoint automatically, at its next start or
        // after ten minutes.
      }
    }
  }
}

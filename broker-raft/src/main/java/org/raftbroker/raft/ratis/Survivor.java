package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.function.BiFunction;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data directory of a node whose cluster has lost its majority for good. On request, the node's
 * next start makes it the only member of a new cluster, with everything in its log. The new cluster
 * has another id, so other disks that return are refused.
 *
 * @param root the data directory; a running node may be using it
 */
public record Survivor(Path root, String cluster, int firstShards) {
  private static final Logger log = LoggerFactory.getLogger(Survivor.class);

  /** A forgotten request must not split a cluster that has recovered by itself. */
  public static final Duration REQUEST_LIFE = Duration.ofMinutes(10);

  private static final String CLUSTER_ID = "clusterId";

  /**
   * Returns one line for each shard: where its log ends.
   *
   * @throws IOException if a replica is missing or incomplete, or this program is too old for it
   */
  public List<String> describe() throws IOException {
    int shards = bootstrap().layout(firstShards).count();
    List<String> lines = new ArrayList<>();
    for (int shard = 0; shard < shards; shard++) {
      if (!Files.exists(logOf(shard)) || DataDirectory.quarantine(root, shard).mark() != null) {
        throw new IOException(
            "%s has no complete replica of shard %s; use another survivor, or restore a backup"
                .formatted(root, shard));
      }
      lines.add("shard %s: %s".formatted(shard, end(shard)));
    }
    return lines;
  }

  private String end(int shard) throws IOException {
    List<LogFiles.Segment> segments = new LogFiles(logOf(shard)).segments();
    for (int i = segments.size() - 1; i >= 0; i--) {
      List<LogEntryProto> changes =
          LogScan.entries(Files.readAllBytes(segments.get(i).file())).stream()
              .filter(LogEntryProto::hasStateMachineLogEntry)
              .toList();
      if (!changes.isEmpty()) {
        LogEntryProto last = changes.get(changes.size() - 1);
        long millis = StagedShards.timeMillis(BackupReader.encoded(last));
        return "this node has the log until %s (entry %s)"
            .formatted(Instant.ofEpochMilli(millis), last.getIndex());
      }
    }
    return "this node has a snapshot, and no log after it";
  }

  /** Asks the next start, within {@link #REQUEST_LIFE}, to begin a new cluster. */
  public void request() throws IOException {
    Properties request = new Properties();
    request.setProperty(CLUSTER_ID, bootstrap().clusterId());
    Durable.write(requestFile(), request, "The next start begins a new cluster.");
  }

  /**
   * Begins the new cluster if that was requested. Call it before the replicas start. Until its last
   * step, the old files stay as they are.
   *
   * @param newMap turns the old cluster's map into that of a new one with so many shards
   */
  public void beginIfRequested(
      DataDirectory data,
      RocksStores stores,
      String selfId,
      BiFunction<ClusterMap, Integer, ClusterMap> newMap)
      throws IOException {
    if (!Files.exists(requestFile())) {
      return;
    }
    Instant requested = Files.getLastModifiedTime(requestFile()).toInstant();
    try {
      if (Duration.between(requested, Instant.now()).abs().compareTo(REQUEST_LIFE) > 0) {
        log.atWarn().addKeyValue("requested", requested).log("--force-new-cluster has expired");
      } else if (data.clusterId().equals(Durable.read(requestFile()).getProperty(CLUSTER_ID))) {
        List<String> ends = describe();
        int shards = stage(data, stores, newMap);
        data.bootstrap().beginAlone(selfId, data.disk(), shards);
        log.atWarn()
            .addKeyValue("clusterId", data.clusterId())
            .addKeyValue("kept", ends)
            .log("began a new cluster with this node alone; groups are paused");
      }
    } finally {
      Files.delete(requestFile());
    }
  }

  /** Stages all shards, and returns their number. */
  private int stage(
      DataDirectory data, RocksStores stores, BiFunction<ClusterMap, Integer, ClusterMap> newMap)
      throws IOException {
    Layout onDisk = data.bootstrap().layout(firstShards);
    try (StagedShards staged = new StagedShards(data, stores, onDisk)) {
      for (int shard = 0; shard < onDisk.count(); shard++) {
        stage(data, stores, shard, staged);
      }
      int shards = staged.layout().count();
      staged.finish(earlier -> newMap.apply(earlier, shards));
      return shards;
    }
  }

  private void stage(DataDirectory data, RocksStores stores, int shard, StagedShards staged)
      throws IOException {
    Path store = data.store(shard).current();
    Path snapshots = logOf(shard).resolve("sm");
    boolean isStoreNewer =
        stores.exists(store)
            && stores.lastEntry(store).index() >= SnapshotDirectory.latestIndex(snapshots);
    Path base = isStoreNewer ? store : SnapshotDirectory.latestIn(snapshots);
    long next = staged.add(shard, base) + 1;
    // Also entries that this node did not know to be committed: they may have been acknowledged.
    for (LogFiles.Segment segment : new LogFiles(logOf(shard)).segments()) {
      boolean isApplied = 0 <= segment.last() && segment.last() < next;
      byte[] content = isApplied ? new byte[0] : Files.readAllBytes(segment.file());
      if (segment.first() > next || LogScan.of(content).ending() == LogScan.Ending.DAMAGED) {
        throw new IOException(
            "the log of shard %s is damaged near entry %s; use another survivor, or restore a backup"
                .formatted(shard, next));
      }
      for (LogEntryProto entry : LogScan.entries(content)) {
        if (entry.getIndex() == next && entry.hasStateMachineLogEntry()) {
          staged.apply(shard, BackupReader.encoded(entry), Long.MAX_VALUE);
        }
        next = Math.max(next, entry.getIndex() + 1);
      }
    }
  }

  private BootstrapRecord bootstrap() throws IOException {
    return BootstrapRecord.read(root.resolve("bootstrap"));
  }

  private Path logOf(int shard) {
    return root.resolve("raft").resolve(RaftGroupHandle.id(cluster, shard).getUuid().toString());
  }

  private Path requestFile() {
    return root.resolve("force-new-cluster");
  }
}

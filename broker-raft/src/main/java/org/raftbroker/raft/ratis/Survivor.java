package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data directory of a node after a shard has permanently lost its quorum. If a recovery is
 * requested, the node applies the recovery plan at its next startup, and then runs under a new
 * cluster ID. A lost disk that later reappears still has the old ID, and is therefore rejected.
 *
 * @param root the data directory; a running node may be using it
 */
public record Survivor(Path root, String cluster, int firstShards) {
  private static final Logger log = LoggerFactory.getLogger(Survivor.class);

  /**
   * How long a recovery request stays valid. Requests expire so that a stale request cannot cause a
   * split brain in a cluster that has since recovered by itself.
   */
  public static final Duration REQUEST_LIFE = Duration.ofMinutes(10);

  private static final String PLAN = "plan";

  /**
   * The number of log segments, counted from the end, that can contain an unapplied membership
   * change.
   */
  private static final int SCANNED_SEGMENTS = 2;

  /**
   * Describes the complete replicas on the disk.
   *
   * @throws IOException if the disk cannot be read, or this binary is too old for it
   */
  public DiskReport.Builder inspect() throws IOException {
    BootstrapRecord bootstrap = bootstrap();
    DiskReport.Builder report =
        DiskReport.newBuilder()
            .setClusterId(bootstrap.clusterId())
            .setShards(bootstrap.layout(firstShards).count());
    for (int shard = 0; shard < report.getShards(); shard++) {
      if (Files.exists(logOf(shard)) && DataDirectory.quarantine(root, shard).mark() == null) {
        report.addReplicas(inspect(shard, bootstrap.firstVoters(shard)));
      }
    }
    return report;
  }

  private DiskReport.Replica.Builder inspect(int shard, List<String> firstVoters)
      throws IOException {
    var replica =
        DiskReport.Replica.newBuilder().setShard(shard).setIndex(-1).addAllVoters(firstVoters);
    SnapshotDirectory.latestEntry(logOf(shard).resolve("sm"))
        .ifPresent(last -> replica.setTerm(last.getTerm()).setIndex(last.getIndex()));
    Path appliedVoters = logOf(shard).resolve("current").resolve("raft-meta.conf");
    if (Files.exists(appliedVoters)) {
      setVoters(replica, LogEntryProto.parseFrom(Files.readAllBytes(appliedVoters)));
    }
    List<LogFiles.Segment> segments = new LogFiles(logOf(shard)).segments();
    for (LogFiles.Segment segment :
        segments.subList(Math.max(0, segments.size() - SCANNED_SEGMENTS), segments.size())) {
      for (LogEntryProto entry : LogScan.entries(Files.readAllBytes(segment.file()))) {
        if (entry.hasStateMachineLogEntry()) {
          replica.setTimeMillis(StagedShards.timeMillis(BackupReader.encoded(entry)));
        }
        if (entry.getIndex() > replica.getIndex()) {
          setVoters(replica.setTerm(entry.getTerm()).setIndex(entry.getIndex()), entry);
        }
      }
    }
    return replica;
  }

  private static void setVoters(DiskReport.Replica.Builder replica, LogEntryProto entry) {
    if (entry.hasConfigurationEntry()) {
      replica.clearVoters().clearFormerVoters();
      entry
          .getConfigurationEntry()
          .getPeersList()
          .forEach(peer -> replica.addVoters(peer.getId().toStringUtf8()));
      entry
          .getConfigurationEntry()
          .getOldPeersList()
          .forEach(peer -> replica.addFormerVoters(peer.getId().toStringUtf8()));
    }
  }

  /**
   * Returns the text of the recovery plan that assigned this disk's cluster ID, or an empty string
   * if there is none.
   */
  public String appliedPlan() throws IOException {
    return bootstrap().restorePoint();
  }

  /**
   * Requests that a recovery plan be applied at the next startup. The request expires after {@link
   * #REQUEST_LIFE}.
   */
  public void request(String plan) throws IOException {
    Properties request = new Properties();
    request.setProperty(PLAN, plan);
    DurableFiles.write(requestFile(), request, "The next start applies this recovery plan.");
  }

  /**
   * Returns the text of the requested recovery plan, or an empty string if there is no request or
   * the request has expired.
   */
  public String requestedPlan() throws IOException {
    if (!Files.exists(requestFile())) {
      return "";
    }
    Instant requested = Files.getLastModifiedTime(requestFile()).toInstant();
    if (Duration.between(requested, Instant.now()).abs().compareTo(REQUEST_LIFE) > 0) {
      log.atWarn().addKeyValue("requested", requested).log("--force-new-cluster has expired");
      return "";
    }
    return DurableFiles.read(requestFile()).getProperty(PLAN, "");
  }

  public void clearRequest() throws IOException {
    Files.deleteIfExists(requestFile());
  }

  /**
   * Switches the disk to the new cluster, after its shards were staged. Replicas of shards that
   * restart on other nodes are set aside.
   */
  public void commit(
      DataDirectory data, RecoveryPlan plan, String planText, String selfId, Set<Integer> staged)
      throws IOException {
    for (int shard = 0; shard < plan.getShardsCount(); shard++) {
      boolean isReplaced = plan.getShards(shard).getSource() != ShardRecovery.Source.QUORUM;
      if (isReplaced && !staged.contains(shard) && Files.exists(logOf(shard))) {
        data.quarantine(shard)
            .set(new Quarantine.Mark(Quarantine.Step.LEFT, "a recovery chose another copy", false));
      }
    }
    data.bootstrap().recover(plan.getClusterId(), planText, selfId, staged, plan.getShardsCount());
  }

  /** Stages a shard from this disk's replica, whose files stay unchanged. */
  public void stage(DataDirectory data, RocksStores stores, int shard, StagedShards staged)
      throws IOException {
    Path store = data.store(shard).current();
    Path snapshots = logOf(shard).resolve("sm");
    boolean isStoreNewer =
        stores.exists(store)
            && stores.lastEntry(store).index() >= SnapshotDirectory.latestIndex(snapshots);
    Path base = isStoreNewer ? store : SnapshotDirectory.latestIn(snapshots);
    long next = staged.add(shard, base) + 1;
    // Include entries that this node did not know to be committed: they may have been acknowledged.
    for (LogFiles.Segment segment : new LogFiles(logOf(shard)).segments()) {
      boolean isApplied = 0 <= segment.last() && segment.last() < next;
      byte[] content = isApplied ? new byte[0] : Files.readAllBytes(segment.file());
      if (segment.first() > next || LogScan.of(content).ending() == LogScan.Ending.DAMAGED) {
        throw new IOException(
            ("the log of shard %s is corrupt near entry %s; recover from another surviving node, or"
                    + " restore a backup")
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

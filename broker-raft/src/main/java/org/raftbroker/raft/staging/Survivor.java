package org.raftbroker.raft.staging;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Properties;
import java.util.Set;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.raft.replica.BootstrapRecord;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.Quarantine;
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
public record Survivor(Path root, String cluster, int firstShards, LogFormat format) {
  private static final Logger log = LoggerFactory.getLogger(Survivor.class);

  /**
   * How long a recovery request stays valid. Requests expire so that a stale request cannot cause a
   * split brain in a cluster that has since recovered by itself.
   */
  public static final Duration REQUEST_LIFE = Duration.ofMinutes(10);

  private static final String PLAN = "plan";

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
        report.addReplicas(format.inspect(logOf(shard), shard, bootstrap.firstVoters(shard)));
      }
    }
    return report;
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
    Path directory = logOf(shard);
    boolean isStoreNewer =
        stores.exists(store) && stores.lastEntry(store).index() >= format.snapshotIndex(directory);
    Path base = isStoreNewer ? store : format.latestSnapshot(directory);
    long next = staged.add(shard, base) + 1;
    // Include entries that this node did not know to be committed: they may have been acknowledged.
    format.replay(directory, shard, next, entry -> staged.apply(shard, entry, Long.MAX_VALUE));
  }

  private BootstrapRecord bootstrap() throws IOException {
    return BootstrapRecord.read(root.resolve("bootstrap"));
  }

  private Path logOf(int shard) {
    return root.resolve("raft").resolve(format.directoryName(cluster, shard));
  }

  private Path requestFile() {
    return root.resolve("force-new-cluster");
  }
}

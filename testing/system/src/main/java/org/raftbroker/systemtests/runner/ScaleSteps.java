package org.raftbroker.systemtests.runner;

import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.scale.Measurement;
import org.raftbroker.systemtests.scale.ScaleStep;

/** Performs and measures steps on a filled cluster whose load is running. Not thread-safe. */
final class ScaleSteps {
  /** Eight times the default, with which the backup alone would take eight minutes. */
  private static final String BACKUP_RATE = "--rate=256MiB";

  private record Cost(Duration duration, long writtenBytes, long missedBytes) {}

  private final FilledCluster filled;
  private final Testbed testbed;
  private final LocalCluster cluster;
  private final Brokers brokers;
  private final Duration absence;
  private final Path backups;
  private int disturbedNode = 1;
  private long backedUpLoadBytes;

  ScaleSteps(FilledCluster filled, Duration absence) {
    this.filled = filled;
    this.testbed = filled.testbed;
    this.cluster = testbed.cluster();
    this.brokers = testbed.brokers();
    this.absence = absence;
    this.backups = testbed.directory.resolve("backups");
  }

  Measurement measure(ScaleStep step) throws Exception {
    long storeBytes = filled.leader().getStoreBytes();
    testbed.report.print("%s with a store of %s MiB".formatted(step, storeBytes >> 20));
    NodeWatch watch =
        new NodeWatch(
            testbed, NodeWatch.SAMPLE_INTERVAL, NodeWatch.timeoutFor(storeBytes).plus(absence));
    Cost cost =
        switch (step) {
          case RESTART -> stopAndStart(Duration.ZERO, watch);
          case ABSENCE -> stopAndStart(absence, watch);
          case REPLACE_DISK -> replaceDisk(watch);
          case BACKUP, INCREMENTAL_BACKUP -> backUp(watch);
          case RESTORE -> restore(watch);
          case SPLIT -> split(watch);
        };
    return new Measurement(
        step,
        storeBytes,
        cost.duration,
        cost.writtenBytes,
        step.copiesStore() ? 0 : cost.missedBytes,
        watch.finish());
  }

  /** Stops the load, and verifies the messages on the node that was last stopped. */
  void stopAndVerify() throws Exception {
    filled.stopLoad();
    filled.verify(disturbedNode);
  }

  private Cost stopAndStart(Duration downtime, NodeWatch watch) {
    disturbedNode = filled.follower();
    long loadBytes = filled.loadBytes();
    brokers.stop(disturbedNode);
    watch.during("the downtime is over", downtime, Set.of(disturbedNode));
    return rejoin(loadBytes, watch);
  }

  private Cost replaceDisk(NodeWatch watch) {
    disturbedNode = filled.follower();
    brokers.killAndErase(disturbedNode);
    return rejoin(filled.loadBytes(), watch);
  }

  private Cost rejoin(long loadBytesAtStop, NodeWatch watch) {
    BrokerProcess node = cluster.node(disturbedNode);
    Duration began = filled.now();
    node.start();
    filled.awaitInService(disturbedNode, watch);
    return new Cost(since(began), node.writtenBytes(), filled.loadBytes() - loadBytesAtStop);
  }

  private Cost backUp(NodeWatch watch) throws IOException {
    long changedBytes = filled.loadBytes() - backedUpLoadBytes;
    backedUpLoadBytes += changedBytes;
    Path log = testbed.logs().resolve("backup.log");
    Duration began = filled.now();
    Process backup =
        testbed
            .brokerctl()
            .start(log, "backup", "create", "--output=json", BACKUP_RATE, backups.toString());
    testbed.<AutoCloseable>own(() -> backup.destroyForcibly().waitFor());
    watch.until("the backup is complete", () -> !backup.isAlive());
    List<String> output = Files.readAllLines(log);
    if (backup.exitValue() != 0) {
      throw new IllegalStateException("the backup failed: " + String.join("\n", output));
    }
    var result = JsonParser.parseString(output.getLast()).getAsJsonObject();
    return new Cost(since(began), result.get("sentBytes").getAsLong(), changedBytes);
  }

  /** Backs up once more without load, so that every acknowledged message must be restored. */
  private Cost restore(NodeWatch watch) throws Exception {
    stopAndVerify();
    backUp(watch);
    brokers.all().forEach(brokers::killAndErase);
    brokers.configureAll("restore: {from: '%s'}".formatted(backups));
    Duration began = filled.now();
    brokers.all().forEach(n -> cluster.node(n).start());
    brokers.all().forEach(n -> filled.awaitInService(n, watch));
    Cost cost = new Cost(since(began), mostWritten(brokers.all()), 0);
    DirectoryTree.delete(backups);
    filled.startLoad();
    return cost;
  }

  private Cost split(NodeWatch watch) throws IOException, InterruptedException {
    if (Files.exists(backups)) {
      DirectoryTree.delete(backups);
    }
    // Otherwise, a new node could receive a replica of the whole shard before the split.
    testbed.brokerctl().run("cluster", "pause");
    List<Integer> added = List.of(4, 5, 6);
    added.forEach(n -> brokers.add());
    Duration began = filled.now();
    brokers.requestSplit(2);
    testbed.brokerctl().run("cluster", "resume");
    watch.until(
        "every node has one replica",
        () ->
            brokers.all().stream()
                .map(cluster::replicas)
                .allMatch(replicas -> replicas.size() == 1 && !replicas.get(0).getPruning()));
    cluster.awaitSpreadOver(cluster.size());
    return new Cost(since(began), mostWritten(added), 0);
  }

  private long mostWritten(List<Integer> nodes) {
    return nodes.stream().mapToLong(n -> cluster.node(n).writtenBytes()).max().orElseThrow();
  }

  private Duration since(Duration began) {
    return filled.now().minus(began);
  }
}

package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests that startup errors give a cause and a remedy, and that shutdown finishes in time. */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class StartAndStopTest {
  private static final Duration REJECTION_TIMEOUT = Duration.ofSeconds(30);

  /** The default shutdown.timeout, plus time for the JVM to exit. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(25);

  @TempDir Path directory;

  @Test
  void secondProcessOnTheSameDataIsRejected(LocalCluster cluster) {
    BrokerProcess first = cluster.node(1);
    BrokerProcess second =
        new BrokerProcess(first.place(), first.configFile(), directory.resolve("second.log"));

    second.start();

    assertThat(second.awaitEnd(REJECTION_TIMEOUT)).as(second.log()).isEqualTo(1);
    assertThat(second.log()).contains(first.place().dataDirectory().toString()).contains("in use");
    assertThat(cluster.client(1).publish("start-and-stop.first", "still here")).isPositive();
  }

  @Test
  void invalidConfigurationIsRejectedWithAllItsProblems(LocalCluster cluster) throws IOException {
    String right = Files.readString(cluster.node(1).configFile());
    String wrong =
        right
                .replace("shards: 3", "shards: three")
                .replace("name: systemtests", "name: Not A Name")
                .replace("dataDir:", "dataDri:")
            + "groupCommit:\n  maxPendingBytes: 1\n"
            + "raft:\n  electionTimeout: 5\n";
    Path file = Files.writeString(directory.resolve("wrong.yaml"), wrong);
    BrokerProcess node =
        new BrokerProcess(cluster.node(1).place(), file, directory.resolve("wrong.log"));

    node.start();

    assertThat(node.awaitEnd(REJECTION_TIMEOUT)).as(node.log()).isEqualTo(2);
    assertThat(node.log())
        .contains("cluster.shards")
        .contains("cluster.name")
        .contains("node.dataDri")
        .contains("dataDir")
        .contains("groupCommit.maxPendingBytes")
        .contains("raft.electionTimeout");
  }

  @Test
  void gracefulShutdownFinishesInTimeAndKeepsData(LocalCluster cluster) {
    long id = cluster.client(2).publish("start-and-stop.kept", "kept");

    for (int n = 1; n <= cluster.size(); n++) {
      cluster.node(n).terminate();
    }
    for (int n = 1; n <= cluster.size(); n++) {
      assertThat(cluster.node(n).awaitEnd(STOP_TIMEOUT)).isZero();
    }
    cluster.restoreAllNodes();

    assertThat(cluster.client(3).publish("start-and-stop.kept", "next")).isEqualTo(id + 1);
  }
}

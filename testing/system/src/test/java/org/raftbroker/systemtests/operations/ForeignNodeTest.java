package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.OwnCluster;

/**
 * Tests a node from an old cluster that contacts a new cluster with the same name and addresses.
 */
@Tag("system")
@Tag("slow")
class ForeignNodeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  @Test
  void rejectsNodeFromAnotherClusterUntilItsDiskIsWiped() {
    LocalCluster cluster = own.start(new ClusterSpec(3, 1, ""), directory);
    BrokerProcess survivor = cluster.node(3);
    Path data = survivor.place().dataDirectory();
    for (int i = 0; i < 20; i++) {
      cluster.client(1).publish("orders", "old"); // its log would win an election
    }
    String oldId = cluster.describeCluster(1).getClusterId();
    cluster.killAll();
    DirectoryTree.copy(data, directory.resolve("kept"));
    List.of(1, 2, 3).forEach(n -> DirectoryTree.delete(cluster.node(n).place().dataDirectory()));
    cluster.restoreAllNodes();
    String newId = cluster.describeCluster(1).getClusterId();

    survivor.terminate();
    survivor.awaitEnd(TIMEOUT);
    DirectoryTree.delete(data);
    DirectoryTree.copy(directory.resolve("kept"), data);
    survivor.start();

    String rejection =
        "n3 belongs to cluster %s, but n[12] belongs to cluster %s".formatted(oldId, newId);
    await()
        .atMost(TIMEOUT)
        .untilAsserted(() -> assertThat(survivor.log()).containsPattern(rejection));
    assertThat(cluster.client(1).publish("orders", "new")).isEqualTo(1);
    await().atMost(TIMEOUT).until(() -> survivor.httpStatus("/readyz") == 503);
    cluster.replaceDisk(3);
    assertThat(cluster.describeCluster(3).getClusterId()).isEqualTo(newId);
  }
}

package org.raftbroker.systemtests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.support.TestLogs;

/** Tests what an operator sees while a node with a new disk receives a snapshot. */
@Tag("system")
@Tag("slow")
class CatchUpProgressTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final int MEBIBYTES = 50;
  private static final String SLOW =
      "raft: {catchUpBytesPerSecond: 1MiB, snapshotEveryBytes: 4MiB}";
  private static final String PROGRESS =
      "snapshot, [\\d.]+ MiB of [\\d.]+ MiB at [\\d.]+ [KM]iB/s, [\\dm ]+s left";

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  @Test
  void brokerctlConsoleAndMetricsShowTheProgressUntilTheNodeIsReady() throws Exception {
    Browser.requireOrSkip();
    LocalCluster cluster = own.start(new ClusterSpec(3, 1, SLOW), directory);
    fill(cluster);
    NodePlace other = cluster.node(1).place();
    BrokerProcess node = cluster.node(3);
    try (Browser browser =
        Browser.start(directory, TestLogs.directory("CatchUpProgressTest.chromedriver.log"))) {
      browser.open("http://127.0.0.1:" + other.httpPort() + "/console/");

      node.kill();
      DirectoryTree.delete(node.place().dataDirectory());
      node.start();

      await()
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThat(browser.text("#catch-ups"))
                  .containsPattern("n3 is catching up in shard 0: " + PROGRESS));
      assertThat(node.httpStatus("/readyz")).isEqualTo(503);
      assertThat(node.httpBody("/metrics"))
          .contains("broker_catch_up_snapshot{shard=\"0\"} 1.0")
          .containsPattern("broker_catch_up_remaining_seconds.* [1-9]");
      assertThat(Shell.run("bin/brokerctl --server 127.0.0.1:" + other.grpcPort() + " cluster"))
          .containsPattern("catching up:\n  shard 0 on n3: " + PROGRESS);
      browser.script("document.querySelector('#catch-ups').scrollIntoView({block: 'center'})");
      browser.screenshot(Path.of("target", "console", "catch-up.png"));
      node.awaitReady(TIMEOUT);
      await().atMost(TIMEOUT).until(() -> browser.text("#catch-ups").isEmpty());
    }
  }

  private static void fill(LocalCluster cluster) {
    Random random = new Random(1);
    byte[] body = new byte[1 << 20];
    for (int i = 0; i < MEBIBYTES; i++) {
      random.nextBytes(body);
      var request =
          PublishRequest.newBuilder().setSubject("large").setBody(ByteString.copyFrom(body));
      var _ = cluster.client(1).broker(TIMEOUT).publish(request.build());
    }
  }
}

package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.PoweredCluster;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Regression test: a node did not fsync a snapshot that it received. After a power failure, the
 * snapshot was damaged. When this node became the leader, it sent the damaged snapshot to other
 * nodes. They could not open it and requested it again, until the leader took a new snapshot.
 */
@Tag("system")
@Tag("slow")
class InstalledSnapshotTest {
  private static final int RECEIVER = 3;

  private static final String SMALL_LOG =
      """
      raft:
        logMemoryBytes: 16MiB
        snapshotEveryBytes: 1MiB
      """;

  @TempDir private Path directory;

  @Test
  void installedSnapshotSurvivesAPowerFailure() throws IOException {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));
    Path logs = TestLogs.directory("InstalledSnapshotTest.survives");
    ClusterSpec spec = new ClusterSpec(3, 1, SMALL_LOG);
    try (PoweredCluster cluster = new PoweredCluster(spec, directory, logs, new Random(1))) {
      String body = "x".repeat(20_000);
      for (int i = 0; i < 250; i++) {
        cluster.nodes().client(1).publish("subject-" + i % 10, body);
      }
      BrokerProcess receiver = cluster.nodes().node(RECEIVER);
      receiver.kill();
      cluster.replaceDisk(RECEIVER);
      receiver.start();
      Awaitility.await("its replica has arrived")
          .atMost(LocalCluster.START_TIMEOUT)
          .until(() -> receiver.log().contains("replica has caught up and is a voter"));
      assertThat(receiver.log()).contains("store restored from snapshot");
      Map<Path, String> before = snapshotDigests(receiver.place().dataDirectory());

      cluster.failPower(List.of(RECEIVER));

      assertThat(snapshotDigests(receiver.place().dataDirectory()))
          .isNotEmpty()
          .containsAllEntriesOf(before);
    }
  }

  /** Returns the digests of the SST files in the node's snapshots, by file name. */
  private static Map<Path, String> snapshotDigests(Path data) throws IOException {
    Map<Path, String> digests = new HashMap<>();
    try (Stream<Path> all = Files.walk(data.resolve("raft"))) {
      for (Path file : all.filter(path -> path.toString().endsWith(".sst")).toList()) {
        digests.put(file.getFileName(), md5(Files.readAllBytes(file)));
      }
    }
    return digests;
  }

  private static String md5(byte[] bytes) {
    try {
      return HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(bytes));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }
}

package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.proto.Settlement.Action.ACK;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.Rejection;

/** Tests disks that fill up with messages or with the files of another program. */
@Tag("system")
@Tag("slow")
class DiskFullTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final int MIB = 1 << 20;
  private static final int DISK_MIB = 400;
  private static final List<Integer> NODES = List.of(1, 2, 3);

  @TempDir Path directory;
  @RegisterExtension final OwnCluster own = new OwnCluster();
  @RegisterExtension final SmallDisks disks = new SmallDisks();
  private final Random random = new Random(1);

  /** Regression test: all replicas stopped together, and no purge could be committed. */
  @Test
  void fullDisksRejectOnlyPublishesUntilPurgeFreesSpace() throws InterruptedException {
    LocalCluster cluster = start();
    Receiver.create(cluster.client(1), "jobs", GroupSettings.newBuilder().addSubjects("jobs.>"));
    cluster.client(1).publish("jobs.1", "waits");
    long emptyBytes = disks.freeBytes(1);

    for (int n : NODES) {
      Rejection rejection = Rejection.of(() -> publishLarge(cluster.client(n), DISK_MIB));
      assertThat(rejection.code()).as("%s", rejection).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
      assertThat(rejection.reason()).isEqualTo("DISK_FULL");
      assertThat(rejection.message()).contains("bytes free", "purge");
      assertThat(rejection.hasRetryInfo()).isTrue();
      assertThat(cluster.node(n).httpStatus("/readyz")).isEqualTo(200);
    }
    var split = ChangeClusterRequest.newBuilder().setSplit(2).build();
    assertThat(Rejection.of(() -> cluster.client(1).admin(TIMEOUT).changeCluster(split)).message())
        .contains("n1 has", "n2 has", "n3 has", "needs the size of its stores");
    try (Receiver worker = new Receiver(cluster.client(2), "jobs", 1)) {
      assertThat(worker.settle(cluster.client(3), worker.next(), ACK)).isEmpty();
    }
    purge(cluster.client(2));

    // Allow for the ballast file, which may have been incomplete when emptyBytes was measured.
    await()
        .atMost(TIMEOUT)
        .until(() -> NODES.stream().allMatch(n -> disks.freeBytes(n) > emptyBytes - 50 * MIB));
    awaitPublishes(cluster);

    publishLarge(cluster.client(1), 120);
    NODES.forEach(n -> disks.fill(n, 0));
    await()
        .atMost(TIMEOUT)
        .ignoreException(StatusRuntimeException.class) // until the ballast file is deleted
        .untilAsserted(() -> purge(cluster.client(3)));
    awaitPublishes(cluster);
  }

  @Test
  void clusterToleratesOneFullDiskAndTheNodeRecoversAutomatically(TestReporter reporter)
      throws InterruptedException, IOException {
    LocalCluster cluster = start();
    int full = cluster.leaderOf(0);
    NodeClient other = cluster.client(full % 3 + 1);
    publishLarge(other, 110);

    // Low disk space makes the node drop its log and old snapshots, which can free enough space to
    // recover.
    await()
        .atMost(TIMEOUT)
        .until(() -> {
          disks.fill(full, 30 * MIB);
          return cluster.node(full).readiness().contains("disk is nearly full");
        });
    assertThat(cluster.leaderOf(0)).isNotEqualTo(full);
    publishLarge(other, 30);
    assertThat(disks.freeBytes(full)).as("it is sent nothing more").isGreaterThan(5L * MIB);

    purge(other);
    await().atMost(TIMEOUT).until(() -> disks.freeBytes(full) > 110L * MIB);
    cluster.awaitAllReplicas();

    try (Load load =
        Load.start(LoadPlan.mixed("disk-full").withBodyBytes(20_000), cluster.clients(), 7)) {
      load.awaitAcknowledged(100, TIMEOUT);
      disks.fill(full, 0);
      load.awaitAcknowledged(300, TIMEOUT);
      disks.unfill(full);
      cluster.awaitAllReplicas();
      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }

  /** Regression test: the snapshot was resent forever, and no problem was reported. */
  @Test
  void replacementDiskThatIsTooSmallWaitsForSpace() throws IOException {
    LocalCluster cluster = start();
    publishLarge(cluster.client(1), 160);
    BrokerProcess node = cluster.node(3);
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    disks.fill(3, 140 * MIB);

    node.start();

    await().atMost(TIMEOUT).until(() -> node.log().contains("the disk of n3 has room for"));
    assertThat(disks.freeBytes(3)).as("nothing is copied").isGreaterThan(100L * MIB);
    disks.unfill(3);
    cluster.awaitAllReplicas();
  }

  /**
   * Regression test: a follower whose disk was half full had no room for a snapshot, and never
   * rejoined.
   */
  @Test
  void halfFullDiskTakesASnapshotInsteadOfItsOldReplica() throws IOException {
    LocalCluster cluster = start();
    publishLarge(cluster.client(1), 170);
    cluster.awaitAllReplicas();
    int leader = cluster.leaderOf(0);
    int follower = leader % 3 + 1;
    cluster.node(follower).kill();
    long missed = cluster.replica(leader, 0).orElseThrow().getCommitIndex() + 1;
    await("the log has given way to the disk's reserve")
        .atMost(TIMEOUT)
        .ignoreException(UncheckedIOException.class) // a file was deleted while it was listed
        .until(() -> {
          cluster.client(leader).publish("compressible", "x".repeat(MIB));
          return cluster.node(leader).firstLogIndex(0) > missed;
        });

    cluster.restart(follower);

    await()
        .atMost(TIMEOUT)
        .until(() -> cluster.node(follower).log().contains("replica has caught up and is a voter"));
    cluster.awaitAllReplicas();
    assertThat(cluster.replica(follower, 0).orElseThrow().getStoreBytes())
        .isGreaterThan(170L * MIB);
  }

  /** Regression test: a node that started below its reserve deleted its partial snapshot. */
  @Test
  void downloadThatUsesPartOfTheReserveSurvivesARestart() throws IOException {
    LocalCluster cluster = start("raft: {catchUpBytesPerSecond: 2MiB, snapshotEveryBytes: 4MiB}");
    publishLarge(cluster.client(1), 30);
    BrokerProcess node = cluster.node(3);
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    node.start();
    await()
        .atMost(TIMEOUT)
        .ignoreException(StatusRuntimeException.class)
        .until(() ->
            cluster.replicas(3).stream()
                .anyMatch(replica -> replica.getCatchUp().getReceivedBytes() > 14 * MIB));
    node.kill();
    disks.fill(3, 90 * MIB);

    node.start();

    await()
        .atMost(TIMEOUT)
        .untilAsserted(() -> assertThat(node.log()).containsPattern("reusedBytes=[1-9]"));
  }

  private LocalCluster start() {
    return start("");
  }

  private LocalCluster start(String settings) {
    return own.start(
        new ClusterSpec(3, 1, settings), directory, place -> disks.onOwnDisk(place, DISK_MIB));
  }

  private int publishLarge(NodeClient node, int mebibytes) {
    byte[] body = new byte[MIB];
    for (int i = 0; i < mebibytes; i++) {
      random.nextBytes(body);
      var _ =
          node.broker(TIMEOUT)
              .publish(
                  PublishRequest.newBuilder()
                      .setSubject("large")
                      .setBody(ByteString.copyFrom(body))
                      .build());
    }
    return mebibytes;
  }

  private static void purge(NodeClient node) {
    var _ =
        node.admin(TIMEOUT)
            .purgeSubject(PurgeSubjectRequest.newBuilder().setSubject("large").build());
  }

  private static void awaitPublishes(LocalCluster cluster) {
    await()
        .atMost(TIMEOUT)
        .ignoreException(StatusRuntimeException.class)
        .untilAsserted(() -> cluster.clients().forEach(node -> node.publish("small", "again")));
  }
}

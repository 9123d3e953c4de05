package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Rejection;

/**
 * Tests a leader that is partitioned from its peers and temporarily still considers itself the
 * leader. Clients can reach all nodes.
 */
@Tag("system")
@Tag("slow")
@ResourceLock(Browser.NETWORK_LOCK)
class PartitionTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;
  private @Nullable PrivateNetwork network;

  @BeforeEach
  void needsRoot() {
    assumeTrue(PrivateNetwork.isPossible(), "skipped: needs root and iproute2");
  }

  @Test
  void onlyTheMajorityServesUntilThePartitionHeals(TestReporter reporter)
      throws InterruptedException {
    PrivateNetwork net = PrivateNetwork.create(3);
    network = net;
    List<NodePlace> places =
        IntStream.rangeClosed(1, 3).mapToObj(n -> net.place(n, directory)).toList();
    LocalCluster cluster = own.startAt(places, ClusterSpec.DEFAULT, directory);
    try (Load load = Load.start(LoadPlan.mixed("partition"), cluster.clients(), 6)) {
      load.awaitAcknowledged(100, TIMEOUT);

      int isolated = cluster.leaderOf(0);
      net.isolate(isolated);
      load.awaitAcknowledged(100, TIMEOUT);

      PublishRequest probe =
          PublishRequest.newBuilder()
              .setSubject("partition.probe")
              .setBody(ByteString.copyFromUtf8("into the void"))
              .build();
      Duration deadline = Duration.ofSeconds(9);
      Rejection rejection =
          Rejection.of(() -> cluster.client(isolated).broker(deadline).publish(probe));
      assertThat(rejection.code()).as("%s", rejection).isEqualTo(Status.Code.UNAVAILABLE);
      int majority = isolated % 3 + 1;
      assertThat(cluster.client(majority).broker(TIMEOUT).publish(probe).getId()).isEqualTo(1);

      net.heal(isolated);
      cluster.awaitAllReplicas();
      load.awaitAcknowledged(100, TIMEOUT);
      assertThat(load.disconnectedSubscribers()).as("subscribers that lost their stream").isEmpty();
      FinalChecks.verify(load, reporter);
    }
  }

  /**
   * Regression test: a follower cancelled its forwarded message after a fixed timeout and started
   * over, and followers started elections while a large entry was still in transit.
   */
  @Test
  void transfersOutlastTheForwardAndElectionTimeouts() {
    PrivateNetwork net = PrivateNetwork.create(3);
    network = net;
    List<NodePlace> places =
        IntStream.rangeClosed(1, 3).mapToObj(n -> net.place(n, directory)).toList();
    LocalCluster cluster = own.startAt(places, new ClusterSpec(3, 1, ""), directory);
    cluster.awaitSpreadOver(3);
    int leader = cluster.leaderOf(0);
    String body = "x".repeat(4_000_000);

    net.throttle(leader);
    assertThat(cluster.client(leader % 3 + 1).publish("large", body)).isEqualTo(1);

    IntStream.rangeClosed(1, 3).filter(n -> n != leader).forEach(net::throttle);
    assertThat(cluster.client(leader).publish("large", body)).isEqualTo(2);
  }

  /**
   * Regression test: the isolated leader kept confirming its worker's leases until the new leader
   * had reassigned the batch.
   */
  @Test
  void twoWorkersNeverProcessASubjectConcurrently() throws InterruptedException {
    PrivateNetwork net = PrivateNetwork.create(3);
    network = net;
    List<NodePlace> places =
        IntStream.rangeClosed(1, 3).mapToObj(n -> net.place(n, directory)).toList();
    LocalCluster cluster = own.startAt(places, new ClusterSpec(3, 1, ""), directory);
    int isolated = cluster.leaderOf(0);
    List<String> nodes =
        new ArrayList<>(
            places.stream().map(place -> place.clientHost() + ":" + place.grpcPort()).toList());
    Collections.rotate(nodes, 1 - isolated);
    AtomicInteger running = new AtomicInteger();
    AtomicInteger overlaps = new AtomicInteger();
    List<Long> started = new CopyOnWriteArrayList<>();
    MessageHandler handler =
        delivery -> {
          overlaps.addAndGet(running.getAndIncrement());
          try {
            started.add(delivery.message().getId());
            Thread.sleep(150); // so that the batch outlasts the election and its timeouts
          } finally {
            running.decrementAndGet();
          }
        };

    try (BrokerClient atLeader = BrokerClient.connect(nodes.toArray(String[]::new));
        BrokerClient elsewhere = BrokerClient.connect(nodes.get(1), nodes.get(2))) {
      elsewhere
          .groups()
          .create(
              "g", GroupSettings.newBuilder().addSubjects("ledger").setMaxBatchSize(100).build())
          .join();
      IntStream.range(0, 100).forEach(i -> elsewhere.publish("ledger", ByteString.EMPTY).join());
      var _ = atLeader.consume(WorkerOptions.of("g"), handler);
      await().atMost(TIMEOUT).until(() -> !started.isEmpty());
      var _ = elsewhere.consume(WorkerOptions.of("g"), handler);

      net.isolate(isolated);
      await().atMost(TIMEOUT).until(() -> started.contains(100L));
      net.heal(isolated);
    }

    assertThat(overlaps).hasValue(0);
    assertThat(started).as("the first worker keeps its batch").isSorted();
  }

  @AfterEach
  void removeNetwork() {
    if (network != null) {
      network.close();
    }
  }
}

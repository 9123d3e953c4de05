package org.raftbroker.systemtests.runner;

import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClientAccess;
import org.raftbroker.systemtests.cluster.LocalCluster;

/**
 * A testbed with one large shard and a steady load. Closing the testbed deletes the data, and keeps
 * the logs. Not thread-safe.
 */
final class FilledCluster {
  /** Large enough for a fast fill, and small enough that 8 GiB cover a million subjects. */
  private static final int FILL_BODY_BYTES = 8 << 10;

  private static final int LOAD_SUBJECTS = 1000;
  private static final long PROGRESS_BYTES = 1L << 30;

  final Testbed testbed;

  private final NumberedMessages fill;
  private final NumberedMessages load;
  private final int rate;
  private @Nullable Publisher publisher;
  private @Nullable SteadyLoad running;

  /**
   * Creates an empty cluster that has not started.
   *
   * @param subjects the maximum number of subjects to fill
   * @param rate the load's messages per second
   */
  FilledCluster(Testbed testbed, int subjects, int rate, int loadBodyBytes) {
    this.testbed = testbed;
    this.fill = new NumberedMessages("fill", subjects, FILL_BODY_BYTES);
    this.load = new NumberedMessages("load", LOAD_SUBJECTS, loadBodyBytes);
    this.rate = rate;
  }

  void start() throws Exception {
    testbed.deleteDataOnClose();
    testbed.start(new Random(testbed.plan.seed));
    // Connect to the leader, which saves forwarding and is not the node that the steps stop.
    BrokerClient client = testbed.access().rotated(1 - cluster().leaderOf(0)).connect();
    publisher = testbed.own(client).publisher();
  }

  /** Publishes more bodies, as fast as the cluster accepts them. */
  void fill(long bytes) throws InterruptedException {
    for (long end = fill.sentBytes() + bytes; fill.sentBytes() < end; ) {
      fill.publishNext(Objects.requireNonNull(publisher));
      if (fill.sentBytes() % PROGRESS_BYTES == 0) {
        testbed.report.print("filled " + fill.sentBytes() / PROGRESS_BYTES + " GiB");
      }
    }
    fill.awaitAcknowledged();
  }

  /** Waits until no follower lags, because a backlog from the fill would distort the first step. */
  void awaitReplicated() {
    Duration timeout = NodeWatch.timeoutFor(fill.sentBytes());
    NodeWatch watch = new NodeWatch(testbed, NodeWatch.SAMPLE_INTERVAL, timeout);
    testbed.brokers().all().forEach(n -> awaitInService(n, watch));
  }

  void startLoad() {
    running = SteadyLoad.start(load, Objects.requireNonNull(publisher), rate);
  }

  void stopLoad() throws Exception {
    long achieved = Objects.requireNonNull(running).stop();
    testbed.report.print("the load ran at " + achieved + " messages per second");
    testbed.report.require(
        achieved >= rate / 2, "the cluster accepted less than half of --rate " + rate);
  }

  /** Returns the total size of the load's acknowledged bodies. */
  long loadBytes() {
    return load.acknowledgedBytes();
  }

  /** Reads the whole load and a sample of the fill from a node. The load must be stopped. */
  void verify(int n) throws InterruptedException {
    ClientAccess node = new ClientAccess(List.of(testbed.access().addresses().get(n - 1)), null);
    try (BrokerClient client = node.connect()) {
      load.verifyAll(client);
      fill.verifySample(client);
    }
    testbed.brokers().quarantines().forEach(testbed.report::fail);
    testbed.report.print(
        "verified all %s messages of the load and a sample of the fill on n%s"
            .formatted(load.acknowledged(), n));
  }

  /** Returns a node that does not lead shard 0. */
  int follower() {
    return cluster().leaderOf(0) == 3 ? 2 : 3;
  }

  /** Returns the leader's replica of shard 0. */
  Replica leader() {
    return cluster().describe(cluster().leaderOf(0)).getReplicas(0);
  }

  /** Waits until a node is ready, votes, and has applied what was committed one poll earlier. */
  void awaitInService(int n, NodeWatch watch) {
    BrokerProcess node = cluster().node(n);
    AtomicLong committed = new AtomicLong(Long.MAX_VALUE);
    watch.until(
        node.id() + " is in service",
        () -> {
          long target = committed.getAndSet(commitIndex());
          return node.httpStatus("/readyz") == HttpURLConnection.HTTP_OK
              && cluster()
                  .replica(n, 0)
                  .filter(replica -> replica.getVotersList().contains(node.id()))
                  .filter(replica -> replica.getAppliedIndex() >= target)
                  .isPresent();
        });
  }

  /** Returns the leader's commit index; the highest value if no leader responds. */
  private long commitIndex() {
    return testbed.brokers().replicas().stream()
        .filter(replica -> replica.getRole() == Replica.Role.LEADER)
        .mapToLong(Replica::getCommitIndex)
        .max()
        .orElse(Long.MAX_VALUE);
  }

  Duration now() {
    return testbed.report.elapsed();
  }

  private LocalCluster cluster() {
    return testbed.cluster();
  }
}

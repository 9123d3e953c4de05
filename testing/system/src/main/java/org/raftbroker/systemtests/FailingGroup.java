package org.raftbroker.systemtests;

import com.google.protobuf.ByteString;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.LocalCluster;

/**
 * Fails every message of an unordered group once, as an outage of a downstream service would.
 * Meanwhile it measures the publish-to-handler latency of another group. The baseline runs the same
 * load with handlers that succeed, because any load adds latency on a small machine.
 */
final class FailingGroup {
  private static final ByteString BODY = ByteString.copyFromUtf8("x");
  private static final String REASON = "the database is down".repeat(13);
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final int MESSAGES_PER_SECOND = 5_000;
  private static final int BASELINE_MESSAGES = 40 * MESSAGES_PER_SECOND;

  /**
   * Close to the limit of unsettled messages per subject, so that cursors become as large as
   * possible.
   */
  private static final int MESSAGES_PER_SUBJECT = 1_000;

  private static final long PROBE_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

  private final LocalCluster cluster;
  private final List<BrokerClient> clients;
  private final PrintStream out;
  private final BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
  private int probes;

  /**
   * @param clients at least four broker clients
   */
  FailingGroup(LocalCluster cluster, List<BrokerClient> clients, PrintStream out) {
    this.cluster = cluster;
    this.clients = clients;
    this.out = out;
  }

  /**
   * Returns whether all nodes survive the load and a restart, and the other group's p99 at most
   * doubles.
   */
  boolean passes(int failures) throws InterruptedException, TimeoutException {
    create("other", GroupSettings.newBuilder());
    Worker other =
        clients
            .get(0)
            .consume(WorkerOptions.of("other"), delivery -> arrivals.add(System.nanoTime()));
    try {
      var unused = beside("warm-up", BASELINE_MESSAGES / 2, delivery -> {});
      double baseline = beside("succeeding", BASELINE_MESSAGES, delivery -> {});
      double failing =
          beside("failing", failures, delivery -> delivery.retry(Duration.ofHours(1), REASON));
      boolean survives = allRun();
      cluster.restart(cluster.killLeader(0));
      cluster.awaitAllReplicas();
      long backlog = countedBacklog();
      survives &= allRun() && backlog == failures;
      boolean passed = survives && failing <= 2 * baseline;
      out.printf(
          "all nodes and messages survive: %s; backlog after a restart of the leader: %,d; p99 is %.2f times the baseline (target 2): %s%n",
          survives, backlog, failing / baseline, passed ? "PASS" : "FAIL");
      return passed;
    } finally {
      other.close();
    }
  }

  /** Waits until the new leader has read all cursors. */
  private long countedBacklog() throws TimeoutException {
    for (long endNanos = System.nanoTime() + TIMEOUT.toNanos();
        System.nanoTime() - endNanos < 0; ) {
      var described = clients.get(0).groups().describe("failing").join();
      if (!described.getSearching()) {
        return described.getBacklog();
      }
    }
    throw new TimeoutException("the backlog was not counted");
  }

  private boolean allRun() {
    return IntStream.rangeClosed(1, cluster.size()).allMatch(n -> cluster.node(n).isRunning());
  }

  private Duration cpuTime() {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(
            n ->
                ProcessHandle.of(cluster.node(n).pid())
                    .flatMap(node -> node.info().totalCpuDuration())
                    .orElse(Duration.ZERO))
        .reduce(Duration.ZERO, Duration::plus);
  }

  private void create(String group, GroupSettings.Builder settings) {
    clients.get(0).groups().create(group, settings.addSubjects(group + ".>").build()).join();
  }

  /** Returns the other group's p99 latency in ms while a new group settles {@code messages}. */
  private double beside(String group, int messages, MessageHandler handler)
      throws InterruptedException, TimeoutException {
    create(group, GroupSettings.newBuilder().setUnordered(true));
    AtomicInteger settled = new AtomicInteger();
    WorkerListener counter =
        new WorkerListener() {
          @Override
          public void settled(
              Settlement settlement, @Nullable BrokerClientException rejection, boolean repeated) {
            settled.addAndGet(rejection == null || repeated ? 1 : 0);
          }
        };
    long beginNanos = System.nanoTime();
    Duration cpuBefore = cpuTime();
    long deadlineNanos =
        beginNanos + TIMEOUT.plusSeconds(2L * messages / MESSAGES_PER_SECOND).toNanos();
    Worker worker =
        clients
            .get(1)
            .consume(WorkerOptions.of(group).withConcurrency(1_000).listenedToBy(counter), handler);
    CompletableFuture<Void> published = CompletableFuture.runAsync(() -> publish(group, messages));
    double[] millis =
        probeWhile(() -> settled.get() < messages && System.nanoTime() - deadlineNanos < 0);
    worker.close();
    published.join();
    if (settled.get() < messages) {
      throw new TimeoutException(
          "%s settled only %s of %s messages".formatted(group, settled, messages));
    }
    double p99 = millis[millis.length * 99 / 100];
    out.printf(
        "%s: %,d messages in %.0f s, %d microseconds of node CPU time per message; another group: p50 %.1f ms, p99 %.1f ms, max %.0f ms%n",
        group,
        messages,
        (System.nanoTime() - beginNanos) / 1e9,
        cpuTime().minus(cpuBefore).dividedBy(messages).toNanos() / 1_000,
        millis[millis.length / 2],
        p99,
        millis[millis.length - 1]);
    return p99;
  }

  /**
   * Publishes at a constant rate, round-robin over all subjects, so that each message updates a
   * different cursor.
   */
  private void publish(String group, int messages) {
    int subjects = (messages + MESSAGES_PER_SUBJECT - 1) / MESSAGES_PER_SUBJECT;
    long beginNanos = System.nanoTime();
    try (Publisher publisher = clients.get(2).publisher()) {
      for (int i = 0; i < messages; i++) {
        if (i % 50 == 0) {
          LockSupport.parkNanos(
              beginNanos + TimeUnit.SECONDS.toNanos(i) / MESSAGES_PER_SECOND - System.nanoTime());
        }
        var unused = publisher.publish(group + "." + i % subjects, BODY);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("publishing was interrupted", e);
    }
  }

  /** Returns the sorted publish-to-handler latencies, in milliseconds. */
  private double[] probeWhile(BooleanSupplier lasts) throws InterruptedException, TimeoutException {
    List<Double> millis = new ArrayList<>();
    do {
      long beginNanos = System.nanoTime();
      clients.get(3).publish("other." + probes++ % 100, BODY).join();
      Long arrivedNanos = arrivals.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
      if (arrivedNanos == null) {
        throw new TimeoutException("no message of the other group arrived");
      }
      millis.add((arrivedNanos - beginNanos) / 1e6);
      LockSupport.parkNanos(beginNanos + PROBE_NANOS - System.nanoTime());
    } while (lasts.getAsBoolean());
    return millis.stream().mapToDouble(Double::doubleValue).sorted().toArray();
  }
}

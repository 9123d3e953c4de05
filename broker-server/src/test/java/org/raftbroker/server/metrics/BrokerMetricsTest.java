package org.raftbroker.server.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import io.grpc.Status;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.subscription.Lag;
import org.raftbroker.proto.admin.Activity;
import org.raftbroker.proto.admin.DurationBucket;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;

/** Records known events and checks the resulting Prometheus output. */
class BrokerMetricsTest {
  @TempDir private Path directory;
  private final List<TestShard> shards = new ArrayList<>();
  private static final long MILLISECOND = 1_000_000;

  private final BrokerMetrics metrics = new BrokerMetrics();

  @AfterEach
  void close() {
    metrics.close();
  }

  @Test
  void countsPublishesPerMessageAndLatencyPerCall() {
    metrics.onPublished(3, 300, 2 * MILLISECOND);
    metrics.onPublished(1, 50, 7 * MILLISECOND);

    assertThat(lines("broker_messages_published"))
        .containsExactly(
            "# TYPE broker_messages_published_total counter",
            "broker_messages_published_total 4.0");
    assertThat(lines("broker_publish_bytes"))
        .containsExactly(
            "# TYPE broker_publish_bytes_total counter", "broker_publish_bytes_total 350.0");
    assertThat(lines("broker_publish_duration_seconds"))
        .contains(
            "# TYPE broker_publish_duration_seconds histogram",
            "broker_publish_duration_seconds_bucket{le=\"5.0E-4\"} 0",
            "broker_publish_duration_seconds_bucket{le=\"0.001\"} 0",
            "broker_publish_duration_seconds_bucket{le=\"0.0025\"} 1",
            "broker_publish_duration_seconds_bucket{le=\"0.005\"} 1",
            "broker_publish_duration_seconds_bucket{le=\"0.01\"} 2",
            "broker_publish_duration_seconds_bucket{le=\"10.0\"} 2",
            "broker_publish_duration_seconds_bucket{le=\"+Inf\"} 2",
            "broker_publish_duration_seconds_count 2",
            "broker_publish_duration_seconds_sum 0.009");
  }

  @Test
  void activityCountersMatchExportedMetrics() {
    metrics.onPublished(3, 300, 2 * MILLISECOND);
    metrics.onDelivered(2, 500);
    metrics.onFetched(120, 7 * MILLISECOND);
    metrics.onError("Publish", Status.Code.UNAVAILABLE, "NO_QUORUM");
    metrics.onError("Fetch", Status.Code.NOT_FOUND, "ID_NOT_PUBLISHED");

    Activity activity = metrics.activity();

    assertThat(activity.getPublished()).isEqualTo(3);
    assertThat(activity.getPublishedBytes()).isEqualTo(300);
    assertThat(activity.getDelivered()).isEqualTo(2);
    assertThat(activity.getDeliveredBytes()).isEqualTo(500);
    assertThat(activity.getFetched()).isEqualTo(1);
    assertThat(activity.getErrors()).isEqualTo(2);
    assertThat(activity.getPublishes().getCount()).isEqualTo(1);
    assertThat(activity.getPublishes().getBucketsList())
        .contains(bucket(0.001, 0), bucket(0.0025, 1))
        .hasSize(14);
    assertThat(activity.getFetches().getBucketsList()).contains(bucket(0.01, 1));
  }

  private static DurationBucket bucket(double seconds, long count) {
    return DurationBucket.newBuilder().setSeconds(seconds).setCount(count).build();
  }

  @Test
  void fetchesAndDeliveriesAreCounted() {
    metrics.onFetched(120, MILLISECOND);
    metrics.onDelivered(100, 25_600);
    metrics.onDelivered(1, 256);

    assertThat(lines("broker_messages_fetched")).contains("broker_messages_fetched_total 1.0");
    assertThat(lines("broker_fetch_bytes")).contains("broker_fetch_bytes_total 120.0");
    assertThat(lines("broker_fetch_duration_seconds"))
        .contains("broker_fetch_duration_seconds_bucket{le=\"0.001\"} 1");
    assertThat(lines("broker_messages_delivered"))
        .contains("broker_messages_delivered_total 101.0");
    assertThat(lines("broker_delivered_bytes")).contains("broker_delivered_bytes_total 25856.0");
  }

  @Test
  void leaderBusyTimeCountsOnlyEntriesAtLeastHalfFull() {
    metrics.onCommitted(0, 2047, (256 << 10) - 1, 1000 * MILLISECOND);
    metrics.onCommitted(5, 1, 256 << 10, 250 * MILLISECOND);
    metrics.onCommitted(5, 2048, 100_000, 500 * MILLISECOND);

    assertThat(lines("broker_shard_busy"))
        .containsExactly(
            "# TYPE broker_shard_busy_seconds_total counter",
            "broker_shard_busy_seconds_total{shard=\"0\"} 0.0",
            "broker_shard_busy_seconds_total{shard=\"5\"} 0.75");
  }

  @Test
  void measuresGroupCommitBatches() {
    metrics.onCommitted(0, 1, 300, MILLISECOND);
    metrics.onCommitted(2, 400, 120_000, 20 * MILLISECOND);
    metrics.onRetry(2, "no leader");

    assertThat(lines("broker_commit_batch_messages"))
        .contains(
            "# TYPE broker_commit_batch_messages histogram",
            "broker_commit_batch_messages_bucket{le=\"1.0\"} 1",
            "broker_commit_batch_messages_bucket{le=\"256.0\"} 1",
            "broker_commit_batch_messages_bucket{le=\"512.0\"} 2",
            "broker_commit_batch_messages_sum 401.0");
    assertThat(lines("broker_commit_batch_bytes"))
        .contains(
            "broker_commit_batch_bytes_bucket{le=\"256.0\"} 0",
            "broker_commit_batch_bytes_bucket{le=\"131072.0\"} 2",
            "broker_commit_batch_bytes_sum 120300.0");
    assertThat(lines("broker_commit_duration_seconds"))
        .contains("broker_commit_duration_seconds_count 2");
    assertThat(lines("broker_commit_retries")).contains("broker_commit_retries_total 1.0");
  }

  @Test
  void errorsAreCountedByMethodCodeAndReason() {
    metrics.onError("Publish", Status.Code.UNAVAILABLE, "NO_QUORUM");
    metrics.onError("Publish", Status.Code.UNAVAILABLE, "NO_QUORUM");
    metrics.onError("Fetch", Status.Code.NOT_FOUND, "ID_RESERVED");
    metrics.onError("Forward", Status.Code.CANCELLED, "");

    assertThat(lines("broker_errors"))
        .containsExactlyInAnyOrder(
            "# TYPE broker_errors_total counter",
            "broker_errors_total{code=\"UNAVAILABLE\",method=\"Publish\",reason=\"NO_QUORUM\"} 2.0",
            "broker_errors_total{code=\"NOT_FOUND\",method=\"Fetch\",reason=\"ID_RESERVED\"} 1.0",
            "broker_errors_total{code=\"CANCELLED\",method=\"Forward\",reason=\"\"} 1.0");
  }

  @Test
  void clientSuppliedNamesAddNoSeries() {
    for (int i = 0; i < 1_000; i++) {
      metrics.onError("Made" + i, Status.Code.UNIMPLEMENTED, "UP_" + i);
    }

    assertThat(lines("broker_errors"))
        .containsExactly(
            "# TYPE broker_errors_total counter",
            "broker_errors_total{code=\"UNIMPLEMENTED\",method=\"other\",reason=\"other\"} 1000.0");
  }

  @Test
  void exportsReplicaMetricsPerShard() {
    TestShard leader = newShard();
    TestShard damaged = newShard();
    leader.status =
        () ->
            new ReplicaStatus(
                0,
                ReplicaStatus.Role.LEADER,
                "n1",
                7,
                120,
                119,
                100,
                4096,
                3,
                null,
                new ArchiveState(new Incarnation(1, 7), true, 90, 12, 13, 3_000, false),
                false,
                List.of("n1"),
                null);
    damaged.status =
        () ->
            new ReplicaStatus(
                1,
                ReplicaStatus.Role.QUARANTINED,
                null,
                6,
                -1,
                -1,
                -1,
                0,
                0,
                "damaged",
                ArchiveState.NONE,
                false,
                List.of(),
                null);
    metrics.watch(TestShard.combine(shards));

    assertThat(lines("broker_archive_backlog_messages{"))
        .containsExactly(
            "broker_archive_backlog_messages{shard=\"0\"} 12.0",
            "broker_archive_backlog_messages{shard=\"1\"} 0.0");
    assertThat(lines("broker_archived_index{"))
        .containsExactly(
            "broker_archived_index{shard=\"0\"} 90.0", "broker_archived_index{shard=\"1\"} -1.0");

    assertThat(lines("broker_shard_leader{"))
        .containsExactly(
            "broker_shard_leader{shard=\"0\"} 1.0", "broker_shard_leader{shard=\"1\"} 0.0");
    assertThat(lines("broker_shard_leader_known{"))
        .containsExactly(
            "broker_shard_leader_known{shard=\"0\"} 1.0",
            "broker_shard_leader_known{shard=\"1\"} 0.0");
    assertThat(lines("broker_shard_term"))
        .containsExactly(
            "# TYPE broker_shard_term gauge",
            "broker_shard_term{shard=\"0\"} 7.0",
            "broker_shard_term{shard=\"1\"} 6.0");
    assertThat(scrape())
        .contains("\nbroker_shard_commit_index{shard=\"0\"} 120.0\n")
        .contains("\nbroker_shard_applied_index{shard=\"0\"} 119.0\n")
        .contains("\nbroker_shard_snapshot_index{shard=\"0\"} 100.0\n")
        .contains("\nbroker_shard_problem{shard=\"0\"} 0.0\n")
        .contains("\nbroker_shard_problem{shard=\"1\"} 1.0\n")
        .contains("\nbroker_store_bytes{shard=\"0\"} 4096.0\n")
        .contains("\nbroker_store_subjects{shard=\"0\"} 3.0\n");
  }

  @Test
  void exportsTheProgressOfACatchUp() {
    TestShard shard = newShard();
    metrics.watch(shard.shards);
    assertThat(lines("broker_catch_up"))
        .filteredOn(line -> !line.startsWith("#"))
        .hasSize(5)
        .allMatch(line -> line.endsWith(" 0.0"));

    shard.catchUp = new CatchUpStatus(true, 10, 90, 5, -1, true);

    assertThat(lines("broker_catch_up"))
        .contains(
            "broker_catch_up_snapshot{shard=\"0\"} 1.0",
            "broker_catch_up_received_bytes{shard=\"0\"} 10.0",
            "broker_catch_up_remaining_bytes{shard=\"0\"} 90.0",
            "broker_catch_up_bytes_per_second{shard=\"0\"} 5.0",
            "broker_catch_up_remaining_seconds{shard=\"0\"} +Inf");
  }

  @Test
  void scrapeQueriesEachShardOnce() {
    TestShard shard = newShard();
    ReplicaStatus status = shard.status();
    AtomicInteger queries = new AtomicInteger();
    shard.status =
        () -> {
          queries.incrementAndGet();
          return status;
        };
    metrics.watch(shard.shards);
    queries.set(0);

    scrape();

    assertThat(queries).hasValue(1);
  }

  private TestShard newShard() {
    var shard = new TestShard(directory.resolve("shard-" + shards.size()));
    shards.add(shard);
    return shard;
  }

  @AfterEach
  void closeShards() {
    shards.forEach(TestShard::close);
  }

  @Test
  void membersAreCountedByState() {
    Address anywhere = new Address("127.0.0.1", 1);
    Membership membership =
        StaticMembership.of(new Member("n1", anywhere, anywhere, anywhere), List.of());
    membership.report(new Member("n2", anywhere, anywhere, anywhere), Presence.UP);
    membership.report(new Member("n3", anywhere, anywhere, anywhere), Presence.FAILED);
    metrics.watch(membership);

    assertThat(scrape())
        .contains("\nbroker_members{state=\"up\"} 2.0\n")
        .contains("\nbroker_members{state=\"failed\"} 1.0\n")
        .contains("\nbroker_members{state=\"left\"} 0.0\n")
        .containsPattern("broker_member_down.member=.* 1.0");
  }

  @Test
  void exportsSubscriptionLag() {
    metrics.watch(new ScriptedDelivery(5, new Lag(40, 90)));

    assertThat(scrape())
        .contains("# TYPE broker_subscriptions gauge\nbroker_subscriptions 5.0\n")
        .contains("\nbroker_subscription_lag_max_messages 40.0\n")
        .contains("\nbroker_subscription_lag_messages 90.0\n");
  }

  @Test
  void exportsDataDiskMetrics(@TempDir Path dataDir) {
    metrics.watch(dataDir, 1 << 20);

    assertThat(scrape())
        .containsPattern("\nbroker_disk_free_bytes [0-9]")
        .containsPattern("\nbroker_disk_total_bytes [1-9]");
  }

  @Test
  void unreadableDiskIsNotReportedAsFull() {
    metrics.watch(Path.of("not", "there"), 1 << 20);

    assertThat(scrape()).contains("\nbroker_disk_free_bytes NaN\n");
  }

  @Test
  void exportsProcessMetrics() {
    assertThat(scrape())
        .containsPattern("\nbroker_build_info\\{java=\"[^\"]+\",version=\"[^\"]+\"} 1\n")
        .contains("\njvm_memory_used_bytes{area=\"heap\"")
        .contains("\njvm_gc_memory_allocated_bytes_total ")
        .contains("\njvm_threads_live_threads ")
        .contains("\nprocess_cpu_usage ")
        .contains("\nprocess_files_open_files ")
        .contains("\nprocess_uptime_seconds ")
        .containsPattern("\nprocess_resident_memory_bytes [1-9]");
  }

  @Test
  void everyBrokerMetricHasAValidNameAndHelpText() {
    metrics.onError("Publish", Status.Code.INTERNAL, "");
    String text = scrape();

    List<String> names =
        text.lines()
            .filter(line -> line.startsWith("# TYPE broker_"))
            .map(line -> line.replaceAll("# TYPE | [a-z]+$", ""))
            .toList();
    assertThat(names).hasSizeGreaterThan(12);
    assertThat(names)
        .allMatch(name -> Pattern.matches("[a-z]+(_[a-z]+)+", name))
        .allMatch(name -> text.contains("# HELP " + name + " "));
  }

  static Stream<Runnable> hotPath() {
    BrokerMetrics metrics = new BrokerMetrics();
    return Stream.of(
        () -> metrics.onPublished(1, 256, MILLISECOND),
        () -> metrics.onFetched(256, MILLISECOND),
        () -> metrics.onDelivered(10, 2_560),
        () -> metrics.onCommitted(0, 100, 25_600, MILLISECOND),
        () -> metrics.onRetry(0, "no leader"));
  }

  @ParameterizedTest
  @MethodSource("hotPath")
  void hotPathDoesNotAllocate(Runnable call) {
    ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    int calls = 20_000;
    for (int i = 0; i < calls; i++) {
      call.run();
    }

    long before = threads.getCurrentThreadAllocatedBytes();
    for (int i = 0; i < calls; i++) {
      call.run();
    }
    long allocated = threads.getCurrentThreadAllocatedBytes() - before;

    // Allow some allocation, because the measurement itself takes a few bytes, and histograms
    // sometimes rotate their buffers.
    assertThat(allocated).isLessThan(calls);
  }

  /** Returns the lines for all metrics whose names have this prefix, without their descriptions. */
  private List<String> lines(String name) {
    return scrape()
        .lines()
        .filter(line -> line.startsWith(name) || line.startsWith("# TYPE " + name))
        .toList();
  }

  private String scrape() {
    return metrics.scrape();
  }
}

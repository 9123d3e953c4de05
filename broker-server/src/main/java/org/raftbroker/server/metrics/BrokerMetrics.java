package org.raftbroker.server.metrics;

import io.grpc.Status;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.DistributionSummary;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.distribution.CountAtBucket;
import io.micrometer.core.instrument.distribution.HistogramSnapshot;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.prometheus.metrics.model.registry.Collector;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.cluster.traffic.TrafficWindow;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.DeliveryObserver;
import org.raftbroker.message.NewMessage;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.admin.Activity;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Durations;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.ArchiveStatus;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.logging.LogQueue;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.time.BackgroundTasks;

/**
 * A node's metrics, with Prometheus names and units. The observer methods are called per message on
 * any thread, so they do a small, bounded amount of work. Subjects and clients are not labels,
 * because their cardinality is unbounded.
 */
public final class BrokerMetrics
    implements CommitObserver, RequestObserver, DeliveryObserver, ArchiveObserver, AutoCloseable {
  /** The content type of the {@link #scrape} output. */
  public static final String CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

  /**
   * The buckets range from below the fsync latency of a fast disk to the longest default client
   * timeout. About three buckets per power of ten are enough to estimate percentiles.
   */
  private static final double[] LATENCY_BUCKETS_MILLIS = {
    0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000
  };

  private static final double[] BATCH_MESSAGES_BUCKETS = {
    1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 16_384, 65_536
  };

  private static final double[] BATCH_BYTES_BUCKETS = {
    1 << 8, 1 << 10, 1 << 12, 1 << 14, 1 << 16, 1 << 17, 1 << 18, 1 << 19, 1 << 20, 1 << 22, 1 << 23
  };

  private final PrometheusMeterRegistry registry =
      new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);

  private final Counter published =
      counter("broker.messages.published", "Messages that were acknowledged to their publishers");
  private final Counter publishedBytes =
      counter("broker.publish.bytes", "Body bytes of acknowledged messages");
  private final Timer publishDuration =
      timer("broker.publish.duration", "Publish latency, from arrival to acknowledgement");
  private final Counter throttled =
      counter("broker.messages.throttled", "Messages that a rate limit delayed or rejected");
  private final Counter fetched = counter("broker.messages.fetched", "Messages fetched by ID");
  private final Counter fetchedBytes =
      counter("broker.fetch.bytes", "Encoded bytes of messages fetched by ID");
  private final Timer fetchDuration =
      timer("broker.fetch.duration", "Fetch latency, from arrival to response");
  private final Counter delivered =
      counter("broker.messages.delivered", "Stored messages sent to subscriptions and workers");
  private final Counter deliveredBytes =
      counter("broker.delivered.bytes", "Encoded bytes sent to subscriptions and workers");
  private final Counter droppedBroadcasts =
      counter(
          "broker.broadcasts.dropped", "Broadcasts not sent to a subscription that was not ready");
  private final Counter commitRetries =
      counter("broker.commit.retries", "Unacknowledged submissions that this node retried");
  private final Timer commitDuration =
      timer(
          "broker.commit.duration",
          "Commit latency of this node's log entries, from submission to acknowledgement");
  private final Timer fsyncDuration =
      timer(
          "broker.disk.fsync.duration",
          "Latency of a small write and fsync on the node.dataDir disk, probed every second");
  private final Map<String, Timer> replicationByFollower = new ConcurrentHashMap<>();
  private final DistributionSummary commitMessages =
      summary(
          "broker.commit.batch.messages",
          "Messages per log entry submitted by this node",
          BATCH_MESSAGES_BUCKETS);
  private final DistributionSummary commitBytes =
      summary(
          "broker.commit.batch.bytes",
          "Encoded size of log entries submitted by this node",
          BATCH_BYTES_BUCKETS);
  private final Counter archived =
      counter("broker.messages.archived", "Messages that this node has copied to the archive");
  private final Counter archivedBytes =
      counter("broker.archived.bytes", "Encoded bytes that this node has copied to the archive");
  private final Counter archiveFailures =
      counter(
          "broker.archive.failures",
          "Failed archiver steps on this node; failed steps are retried");
  private final Timer archiveStepDuration =
      timer(
          "broker.archive.step.duration",
          "Time from the start of an archiver step until it is recorded in the log");
  private final ErrorCounters errors =
      new ErrorCounters(
          registry,
          List.of(
              BrokerGrpc.getServiceDescriptor(),
              AdminGrpc.getServiceDescriptor(),
              PeerGrpc.getServiceDescriptor()));
  private final TrafficWindow traffic = new TrafficWindow(System::nanoTime, new SplittableRandom());
  private final LeaderLoad leaderLoad = new LeaderLoad(registry);
  private final ProcessMetrics process = new ProcessMetrics(registry);

  public BrokerMetrics() {
    // A duplicate name or wrong labels are a bug, so fail at startup instead of hiding it.
    registry.throwExceptionOnRegistrationFailure();
    String version = BrokerMetrics.class.getPackage().getImplementationVersion();
    gauge(
        "broker.build.info",
        "Always 1; the labels identify the broker and Java versions",
        () -> 1,
        "version",
        version == null ? "unpackaged" : version,
        "java",
        Runtime.version().toString());
  }

  /** Registers the metrics for this node's replicas. Call once. */
  public void watch(Shards shards) {
    registry.getPrometheusRegistry().register(new ShardCollector(shards));
  }

  /** Registers the consumer group metrics for the shards that this node leads. Call once. */
  public void watch(Dispatchers dispatchers) {
    registry.getPrometheusRegistry().register(new GroupCollector(dispatchers));
  }

  /** Registers the background task health metrics. Call once. */
  public void watch(BackgroundTasks tasks) {
    registry.getPrometheusRegistry().register(new TaskCollector(tasks));
  }

  /** Registers a gauge for the number of this node's pattern subscriptions. Call once. */
  public void watchPatterns(IntSupplier subscriptions) {
    gauge("broker.pattern.subscriptions", "Active pattern subscriptions", subscriptions::getAsInt);
  }

  /** Registers the subscription metrics. Call once. */
  public void watch(Delivery delivery) {
    gauge("broker.subscriptions", "Active subscriptions", delivery::subscriptions);
    gauge(
        "broker.subscription.lag.max.messages",
        "Lag of the slowest subscription, in messages",
        () -> delivery.lag().max());
    gauge(
        "broker.subscription.lag.messages",
        "Total lag of all subscriptions, in messages",
        () -> delivery.lag().total());
  }

  /**
   * Registers gauges for the number of members in each state, as seen by this node. States with no
   * members report 0. Call once.
   */
  public void watch(Membership membership) {
    registry.getPrometheusRegistry().register((Collector) () -> membersDown(membership));
    for (Presence presence : Presence.values()) {
      gauge(
          "broker.members",
          "Members known to this node, including itself, by state",
          () -> membership.members().stream().filter(m -> m.presence() == presence).count(),
          "state",
          presence.name().toLowerCase(Locale.ROOT));
    }
  }

  /**
   * Registers gauges for the data disk's total, free and reserved space, which cannot be derived
   * from store sizes. Call once.
   */
  public void watch(Path dataDir, long reserveBytes) {
    gauge(
        "broker.disk.reserve.bytes",
        "Free space on the node.dataDir disk below which publishes are rejected",
        () -> reserveBytes);
    File disk = dataDir.toFile();
    gauge(
        "broker.disk.free.bytes",
        "Space available to this node on the node.dataDir disk",
        () -> bytes(disk, disk.getUsableSpace()));
    gauge(
        "broker.disk.total.bytes",
        "Size of the node.dataDir disk",
        () -> bytes(disk, disk.getTotalSpace()));
  }

  /**
   * Returns {@code bytes}, or NaN if the disk cannot be queried, because reporting 0 would trigger
   * a disk-full alert.
   */
  private static double bytes(File disk, long bytes) {
    return disk.getTotalSpace() == 0 ? Double.NaN : (double) bytes;
  }

  /**
   * Registers a gauge for this node's clock skew, which is positive if the clock is ahead and 0 if
   * it is correct. Call once.
   */
  public void watchClock(LongSupplier skewMillis) {
    gauge(
        "broker.clock.skew.seconds",
        "How far this node's clock is ahead of the cluster time; 0 if the clock is in sync",
        () -> skewMillis.getAsLong() / 1e3);
  }

  /** Registers a gauge for the number of nodes with a different cluster ID. Call once. */
  public void watchForeignNodes(IntSupplier count) {
    gauge(
        "broker.foreign.nodes",
        "Nodes with a different cluster ID that recently contacted this node",
        count::getAsInt);
  }

  /** Registers one series per condition type. Call once. */
  public void watchHealth(Supplier<NodeHealth> health) {
    for (Condition.Type type : Condition.Type.values()) {
      gauge(
          "broker.condition",
          "1 if the node has a health condition of this type, else 0",
          () -> health.get().has(type) ? 1 : 0,
          "type",
          type.name());
    }
  }

  /** Registers the archive metrics. Call once. */
  public void watchArchive(
      Supplier<List<ArchiveStatus>> shards, BooleanSupplier isUnderReplicated) {
    gauge(
        "broker.archive.lost.messages",
        "Evicted messages that this node has found to be missing from Cassandra",
        () -> shards.get().stream().mapToLong(ArchiveStatus::lostMessages).sum());
    gauge(
        "broker.archive.resynchronizing.shards",
        "Shards that this node is comparing with Cassandra",
        () -> shards.get().stream().filter(shard -> shard.resync() != null).count());
    gauge(
        "broker.archive.under.replicated",
        "1 if the keyspace has too few replicas to allow eviction of local copies",
        () -> isUnderReplicated.getAsBoolean() ? 1 : 0);
  }

  /** Registers gauges for the deletion deadline, and for how far it is exceeded. Call once. */
  public void watchErasure(Supplier<Duration> deadline, Supplier<Duration> overdue) {
    gauge(
        "broker.deletion.deadline.seconds",
        "Time within which a removed message leaves this node's disk",
        () -> deadline.get().toMillis() / 1e3);
    gauge(
        "broker.erasure.overdue.seconds",
        "How long ago the deadline ended for the oldest removal still in a store; 0 if none",
        () -> overdue.get().toMillis() / 1e3);
  }

  /** Registers a gauge for the latest point in time that a backup can restore. Call once. */
  public void watchBackup(LongSupplier untilMillis) {
    gauge(
        "broker.backup.timestamp.seconds",
        "Latest restorable point in time, as Unix time; 0 if there is no backup",
        () -> untilMillis.getAsLong() / 1e3);
  }

  /**
   * Registers gauges for the cluster's feature level and the end of the rollback window. Call once.
   */
  public void watchUpgrade(LongSupplier level, LongSupplier finalizeAtMillis) {
    gauge(
        "broker.feature.level",
        "The cluster's feature level; 0 if unknown to this node",
        () -> (double) level.getAsLong());
    gauge(
        "broker.finalize.timestamp.seconds",
        "Unix time at which the upgrade will be finalized automatically; 0 if not scheduled",
        () -> finalizeAtMillis.getAsLong() / 1e3);
  }

  /** Registers a gauge for the expiry time of this node's certificate. Call once. */
  public void watchCertificate(Supplier<Instant> expires) {
    gauge(
        "broker.certificate.expiry.timestamp.seconds",
        "Unix time at which this node's certificate expires; far in the future if it has none",
        () -> expires.get().getEpochSecond());
  }

  /** Registers a gauge for the publishes that flow control holds back. Call once. */
  public void watchWaitingPublishes(LongSupplier requests) {
    gauge(
        "broker.publishes.waiting",
        "Publish calls and stream frames that wait for pending publishes to commit",
        requests::getAsLong);
  }

  /** Registers a gauge for the response bytes that clients have not read yet. Call once. */
  public void watchUnread(LongSupplier bytes) {
    gauge(
        "broker.unread.bytes",
        "Bytes of large buffered responses that clients have not read",
        bytes::getAsLong);
  }

  /** Registers metrics for a port's open and rejected connections. Call once per port. */
  public void watchConnections(String port, LongSupplier open, LongSupplier rejected) {
    gauge("broker.connections", "Open connections", open::getAsLong, "port", port);
    // Pass a long-lived state object, because Micrometer holds only a weak reference to it.
    FunctionCounter.builder("broker.connections.refused", this, metrics -> rejected.getAsLong())
        .description("Connections closed because a connection limit was reached")
        .tag("port", port)
        .register(registry);
  }

  /** Registers counters for the audit lines and other log lines that were dropped. Call once. */
  public void watchLog(Supplier<LogQueue.Count> dropped) {
    countDroppedLines("audit", () -> dropped.get().audit());
    countDroppedLines("other", () -> dropped.get().other());
  }

  private void countDroppedLines(String kind, LongSupplier lines) {
    FunctionCounter.builder("broker.log.dropped.lines", this, metrics -> lines.getAsLong())
        .description("Log lines dropped because standard error did not accept them")
        .tag("kind", kind)
        .register(registry);
  }

  /**
   * Registers a counter for updates to subjects whose IDs are close to the int32 limit. Call once.
   */
  public void watchInt32Limit(LongSupplier warnings) {
    FunctionCounter.builder("broker.int32.limit.warnings", this, metrics -> warnings.getAsLong())
        .description("Changes to subjects that have used three quarters of the int32 IDs")
        .register(registry);
  }

  /**
   * Registers a gauge that shows whether retention is paused in any shard that this node leads.
   * Call once.
   */
  public void watchRetention(BooleanSupplier isPaused) {
    Gauge.builder("broker.retention.paused", () -> isPaused.getAsBoolean() ? 1 : 0)
        .description("1 if retention is paused after a recovery in a shard that this node leads")
        .register(registry);
  }

  /** Returns all metrics with their current values. Thread-safe. */
  public String scrape() {
    return registry.scrape(CONTENT_TYPE);
  }

  /** Returns this node's cumulative activity counters. Thread-safe. */
  public Activity activity() {
    return Activity.newBuilder()
        .setAtMillis(System.currentTimeMillis())
        .setPublished((long) published.count())
        .setPublishedBytes((long) publishedBytes.count())
        .setDelivered((long) delivered.count())
        .setDeliveredBytes((long) deliveredBytes.count())
        .setFetched((long) fetched.count())
        .setErrors(errors.total())
        .setPublishes(durations(publishDuration))
        .setFetches(durations(fetchDuration))
        .build();
  }

  /** Returns this node's busiest subjects and clients. Thread-safe. */
  public TrafficDescription traffic() {
    return traffic.describe();
  }

  private static Durations durations(Timer timer) {
    HistogramSnapshot snapshot = timer.takeSnapshot();
    Durations.Builder durations = Durations.newBuilder().setCount(snapshot.count());
    for (CountAtBucket bucket : snapshot.histogramCounts()) {
      durations
          .addBucketsBuilder()
          .setSeconds(bucket.bucket(TimeUnit.SECONDS))
          .setCount((long) bucket.count());
    }
    return durations.build();
  }

  @Override
  public void onPublished(int messages, long bodyBytes, long nanos) {
    published.increment(messages);
    publishedBytes.increment((double) bodyBytes);
    publishDuration.record(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void onSubmitted(String client, List<NewMessage> messages) {
    traffic.onSubmitted(client, messages);
  }

  @Override
  public void onThrottled(String client, int messages) {
    throttled.increment(messages);
    traffic.onThrottled(client, messages);
  }

  @Override
  public void onFetched(long frameBytes, long nanos) {
    fetched.increment();
    fetchedBytes.increment((double) frameBytes);
    fetchDuration.record(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void onError(String method, Status.Code code, String reason) {
    errors.count(method, code, reason);
  }

  @Override
  public void onBroadcastDropped(int subscriptions) {
    droppedBroadcasts.increment(subscriptions);
  }

  @Override
  public void onDelivered(int messages, long frameBytes) {
    delivered.increment(messages);
    deliveredBytes.increment((double) frameBytes);
  }

  @Override
  public void onCommitted(int shard, int messages, int bytes, long nanos) {
    commitMessages.record(messages);
    commitBytes.record(bytes);
    commitDuration.record(nanos, TimeUnit.NANOSECONDS);
    leaderLoad.onCommitted(shard, messages, bytes, nanos);
  }

  @Override
  public void onReplicated(String followerId, long nanos) {
    Timer timer = replicationByFollower.get(followerId);
    if (timer == null) { // the registry gives racing threads the same timer
      timer =
          timer(
              "broker.replication.duration",
              "Time until a follower has made entries from this leader durable",
              "follower",
              followerId);
      replicationByFollower.put(followerId, timer);
    }
    timer.record(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void onDiskProbed(long nanos) {
    fsyncDuration.record(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void onArchived(int shard, int messages, long bytes, long nanos) {
    archived.increment(messages);
    archivedBytes.increment((double) bytes);
    archiveStepDuration.record(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void onArchiveFailure(int shard) {
    archiveFailures.increment();
  }

  @Override
  public void onRetry(int shard, String cause) {
    commitRetries.increment();
  }

  @Override
  public void close() {
    process.close();
    registry.close();
  }

  private void gauge(String name, String description, Supplier<Number> value, String... tags) {
    Gauge.builder(name, value).description(description).tags(tags).register(registry);
  }

  private Counter counter(String name, String description) {
    return Counter.builder(name).description(description).register(registry);
  }

  private Timer timer(String name, String description, String... tags) {
    return Timer.builder(name)
        .description(description)
        .tags(tags)
        .serviceLevelObjectives(
            Arrays.stream(LATENCY_BUCKETS_MILLIS)
                .mapToObj(millis -> Duration.ofNanos((long) (millis * 1e6)))
                .toArray(Duration[]::new))
        .register(registry);
  }

  private DistributionSummary summary(String name, String description, double[] buckets) {
    return DistributionSummary.builder(name)
        .description(description)
        .serviceLevelObjectives(buckets)
        .register(registry);
  }

  private static GaugeSnapshot membersDown(Membership membership) {
    GaugeSnapshot.Builder gauge =
        GaugeSnapshot.builder()
            .name("broker_member_down")
            .help("1 if this node sees the member as down, else 0");
    for (var peer : membership.members()) {
      gauge.dataPoint(
          GaugeDataPointSnapshot.builder()
              .labels(Labels.of("member", peer.id()))
              .value(peer.presence().isDown() ? 1 : 0)
              .build());
    }
    return gauge.build();
  }
}

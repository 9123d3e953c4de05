package org.raftbroker.server.metrics;

import io.prometheus.metrics.model.registry.MultiCollector;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshot;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.List;
import java.util.function.ToDoubleFunction;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.ReplicaStatus;

/**
 * Exports the state of this node's replicas. Each replica is read once per scrape, so that its
 * values are consistent: the applied index is never ahead of the commit index.
 */
record ShardCollector(Shards shards) implements MultiCollector {
  private static final List<Metric> METRICS =
      List.of(
          new Metric(
              "broker_shard_leader",
              "1 if this node leads the shard, else 0",
              status -> status.role() == ReplicaStatus.Role.LEADER ? 1 : 0),
          new Metric(
              "broker_shard_leader_known",
              "1 if this node knows the shard leader, else 0 (publishes wait)",
              status -> status.leaderId() == null ? 0 : 1),
          new Metric("broker_shard_term", "Raft term of the replica", ReplicaStatus::term),
          new Metric(
              "broker_shard_commit_index",
              "Highest log index known to be committed; -1 if none",
              ReplicaStatus::commitIndex),
          new Metric(
              "broker_shard_applied_index",
              "Highest log index applied to the store; -1 if none",
              ReplicaStatus::appliedIndex),
          new Metric(
              "broker_shard_snapshot_index",
              "Highest log index that the newest snapshot covers; -1 if none",
              ReplicaStatus::snapshotIndex),
          new Metric(
              "broker_shard_problem",
              "1 if the replica is out of service or cannot keep up, else 0; /readyz shows the reason",
              status -> status.problem() == null ? 0 : 1),
          new Metric(
              "broker_catch_up_snapshot",
              "1 if the replica is receiving a snapshot, else 0",
              catchUp(progress -> progress.isSnapshot() ? 1 : 0)),
          new Metric(
              "broker_catch_up_received_bytes",
              "Bytes that the replica has received in its current catch-up",
              catchUp(CatchUpStatus::receivedBytes)),
          new Metric(
              "broker_catch_up_remaining_bytes",
              "Estimated bytes that the replica lacks; 0 unless it is catching up",
              catchUp(CatchUpStatus::remainingBytes)),
          new Metric(
              "broker_catch_up_bytes_per_second",
              "Receive rate of the catch-up over the last 10 to 20 seconds",
              catchUp(CatchUpStatus::bytesPerSecond)),
          new Metric(
              "broker_catch_up_remaining_seconds",
              "Estimated time to catch up; +Inf if the replica is not gaining on the leader",
              catchUp(progress ->
                  progress.remainingSeconds() < 0
                      ? Double.POSITIVE_INFINITY
                      : progress.remainingSeconds())),
          new Metric(
              "broker_store_bytes", "Size of the shard's store on disk", ReplicaStatus::storeBytes),
          new Metric(
              "broker_store_subjects", "Subjects in the shard's store", ReplicaStatus::subjects),
          new Metric(
              "broker_archive_backlog_messages",
              "Messages waiting to be archived; 0 without an archive",
              status -> status.archive().backlogMessages()),
          new Metric(
              "broker_archive_backlog_bytes",
              "Encoded bytes waiting to be archived; limited by archive.maxBacklogBytes",
              status -> status.archive().backlogBytes()),
          new Metric(
              "broker_archived_index",
              "Highest log index up to which everything is archived; -1 if none",
              status -> status.archive().archivedIndex()));

  private static ToDoubleFunction<ReplicaStatus> catchUp(ToDoubleFunction<CatchUpStatus> value) {
    return status -> status.catchUp() == null ? 0 : value.applyAsDouble(status.catchUp());
  }

  private record Metric(String name, String help, ToDoubleFunction<ReplicaStatus> value) {
    MetricSnapshot of(List<ReplicaStatus> statuses) {
      GaugeSnapshot.Builder gauge = GaugeSnapshot.builder().name(name).help(help);
      for (ReplicaStatus status : statuses) {
        gauge.dataPoint(
            GaugeDataPointSnapshot.builder()
                .labels(Labels.of("shard", Integer.toString(status.shard())))
                .value(value.applyAsDouble(status))
                .build());
      }
      return gauge.build();
    }
  }

  @Override
  public MetricSnapshots collect() {
    List<ReplicaStatus> statuses =
        shards.all().stream()
            .map(shard -> shard.status().replica())
            .filter(status -> !status.isAbsent())
            .toList();
    return new MetricSnapshots(METRICS.stream().map(metric -> metric.of(statuses)).toList());
  }
}

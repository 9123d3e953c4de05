package org.raftbroker.server.metrics;

import io.prometheus.metrics.model.registry.MultiCollector;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.proto.peer.GroupState;

/**
 * Exports the latest group statistics for the shards that this node leads. Sum over all nodes to
 * get a group's totals.
 */
record GroupCollector(Dispatchers dispatchers) implements MultiCollector {
  private static final List<Series> COUNTERS =
      List.of(
          new Series(
              "broker_group_settled_messages",
              "Messages that were acknowledged or dead-lettered",
              state -> state.getGroup().getSettled()),
          new Series(
              "broker_group_removed_messages",
              "Messages that a purge, a limit or their expiration removed before the group had settled them",
              state -> state.getGroup().getRemoved()));

  private static final List<Series> GAUGES =
      List.of(
          new Series(
              "broker_group_backlog_messages",
              "Messages that the group has not settled",
              state -> state.getGroup().getBacklog()),
          new Series(
              "broker_group_due_messages",
              "Messages that are ready or in flight",
              GroupService::dueMessages),
          new Series(
              "broker_group_oldest_age_seconds",
              "How long the oldest unsettled message has been due",
              state -> state.getOldest().getAgeMillis() / 1000.0),
          new Series(
              "broker_group_in_flight_messages",
              "Messages leased to workers",
              GroupState::getInFlight),
          new Series(
              "broker_group_dead_letters",
              "Dead letters",
              state -> state.getGroup().getDeadLetters()),
          new Series(
              "broker_group_stopped_subjects",
              "Subjects that a dead letter has stopped",
              state -> state.getGroup().getStoppedSubjects()),
          new Series(
              "broker_group_workers",
              "Connected workers; every shard reports all workers",
              GroupState::getWorkers),
          new Series(
              "broker_group_stuck_handlers",
              "Handlers that ignore cancellation; every shard reports all workers",
              GroupState::getStuckHandlers),
          new Series(
              "broker_group_paused",
              "1 if the group is paused, else 0",
              state -> state.getGroup().getSettings().getPaused() ? 1 : 0));

  private record Series(String name, String help, ToDoubleFunction<GroupState> value) {}

  @Override
  public MetricSnapshots collect() {
    Map<Labels, GroupState> states = new LinkedHashMap<>();
    for (int shard = 0; shard < dispatchers.all().size(); shard++) {
      for (GroupState state : dispatchers.get(shard).states()) {
        states.put(
            Labels.of("group", state.getGroup().getName(), "shard", Integer.toString(shard)),
            state);
      }
    }
    MetricSnapshots.Builder all = MetricSnapshots.builder();
    for (Series gauge : GAUGES) {
      GaugeSnapshot.Builder snapshot = GaugeSnapshot.builder().name(gauge.name).help(gauge.help);
      states.forEach((labels, state) ->
          snapshot.dataPoint(
              GaugeDataPointSnapshot.builder()
                  .labels(labels)
                  .value(gauge.value.applyAsDouble(state))
                  .build()));
      all.metricSnapshot(snapshot.build());
    }
    for (Series counter : COUNTERS) {
      CounterSnapshot.Builder snapshot =
          CounterSnapshot.builder().name(counter.name).help(counter.help);
      states.forEach((labels, state) ->
          snapshot.dataPoint(
              CounterDataPointSnapshot.builder()
                  .labels(labels)
                  .value(counter.value.applyAsDouble(state))
                  .build()));
      all.metricSnapshot(snapshot.build());
    }
    return all.build();
  }
}

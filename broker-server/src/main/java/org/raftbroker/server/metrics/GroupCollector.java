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
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.proto.peer.GroupState;

/**
 * The groups in the shards that this node leads, as last counted. The sum over all nodes describes
 * a group.
 */
record GroupCollector(Dispatchers dispatchers) implements MultiCollector {
  private static final List<Gauge> GAUGES =
      List.of(
          new Gauge(
              "broker_group_backlog_messages",
              "Messages that the group has not settled",
              state -> state.getCount().getBacklog()),
          new Gauge(
              "broker_group_oldest_age_seconds",
              "For how long the oldest of them has been due",
              state -> state.getCount().getOldestAgeMillis() / 1000.0),
          new Gauge(
              "broker_group_in_flight_messages",
              "Messages that workers hold",
              GroupState::getInFlight),
          new Gauge(
              "broker_group_dead_letters",
              "Dead letters",
              state -> state.getGroup().getDeadLetters()),
          new Gauge(
              "broker_group_stopped_subjects",
              "Subjects that a dead letter has stopped",
              state -> state.getCount().getStoppedSubjects()),
          new Gauge(
              "broker_group_workers",
              "Connected workers; each shard has all of them",
              GroupState::getWorkers),
          new Gauge(
              "broker_group_paused",
              "1 if the group is paused, else 0",
              state -> state.getGroup().getSettings().getPaused() ? 1 : 0));

  private record Gauge(String name, String help, ToDoubleFunction<GroupState> value) {}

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
    for (Gauge gauge : GAUGES) {
      GaugeSnapshot.Builder snapshot = GaugeSnapshot.builder().name(gauge.name).help(gauge.help);
      states.forEach(
          (labels, state) ->
              snapshot.dataPoint(
                  GaugeDataPointSnapshot.builder()
                      .labels(labels)
                      .value(gauge.value.applyAsDouble(state))
                      .build()));
      all.metricSnapshot(snapshot.build());
    }
    CounterSnapshot.Builder settled =
        CounterSnapshot.builder()
            .name("broker_group_settled_messages")
            .help("Messages that were acknowledged or dead-lettered");
    states.forEach(
        (labels, state) ->
            settled.dataPoint(
                CounterDataPointSnapshot.builder()
                    .labels(labels)
                    .value((double) state.getSettled())
                    .build()));
    return all.metricSnapshot(settled.build()).build();
  }
}

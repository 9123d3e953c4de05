package org.raftbroker.server.metrics;

import io.prometheus.metrics.model.registry.MultiCollector;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;

/** Exports background task health. For a per-shard task, reports the least healthy shard. */
record TaskCollector(BackgroundTasks tasks) implements MultiCollector {
  @Override
  public MetricSnapshots collect() {
    long nowMillis = System.currentTimeMillis();
    Map<String, Double> lastSuccess = new TreeMap<>();
    Map<String, Double> problem = new TreeMap<>();
    for (BackgroundTask task : tasks.all()) {
      lastSuccess.merge(task.name(), (nowMillis - task.sinceSuccess().toMillis()) / 1e3, Math::min);
      problem.merge(task.name(), task.problem() == null ? 0.0 : 1.0, Math::max);
    }
    return MetricSnapshots.of(
        gauge(
            "broker_task_last_success_timestamp_seconds",
            "Unix time at which the background task last succeeded",
            lastSuccess),
        gauge(
            "broker_task_problem",
            "1 if the background task is failing, stuck or overdue, else 0",
            problem));
  }

  private static GaugeSnapshot gauge(String name, String help, Map<String, Double> valueByTask) {
    GaugeSnapshot.Builder gauge = GaugeSnapshot.builder().name(name).help(help);
    valueByTask.forEach((task, value) ->
        gauge.dataPoint(
            GaugeDataPointSnapshot.builder().labels(Labels.of("task", task)).value(value).build()));
    return gauge.build();
  }
}

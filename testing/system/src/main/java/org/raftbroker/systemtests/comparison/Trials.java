package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.systemtests.comparison.Servers.Publishing;

/** Creates the trials of one system, which share their connections. Not thread-safe. */
final class Trials {
  // Message counts, for each second of the plan's unit.
  static final int REPLAYED = 20_000;
  static final int INTERLEAVED = 200_000;
  static final int ARCHIVED = 40_000;

  /** How long a workload needs to reach its full rate after a pause. */
  private static final Duration RAMP_UP = Duration.ofMillis(500);

  private final Servers servers;
  private final int unitSeconds;
  private final Publishing publisher;
  private final List<Publishing> callers = new ArrayList<>();
  private final List<Publishing> pinned = new ArrayList<>();
  private @Nullable WorkQueue queue;
  private int backlogs;

  Trials(Servers servers, int unitSeconds) throws Exception {
    this.servers = servers;
    this.unitSeconds = unitSeconds;
    publisher = servers.publisher();
    for (int server = 0; server < Servers.COUNT; server++) {
      callers.add(servers.caller(server));
      pinned.add(servers.pinnedPublisher(server));
    }
  }

  /** Returns a benchmark's trial, after publishing any messages that it reads. */
  Trial prepare(Benchmark benchmark) throws Exception {
    Workload workload = benchmark.workload;
    return switch (benchmark) {
      case REPLAY_SUBJECT -> stored(workload, REPLAYED)::replayBySubject;
      case REPLAY_WILDCARD -> stored(workload, REPLAYED)::replayByWildcard;
      case REPLAY_INTERLEAVED -> stored(workload, INTERLEAVED)::replayBySubject;
      case ARCHIVE_SUBJECT, ARCHIVE_SUBJECTS ->
          duration -> backlog(workload, ARCHIVED).store(publisher);
      case STREAM_PUBLISH ->
          writing(workload, EventStreams.separated(publishers(workload), "publisher"));
      case STREAM_APPEND -> writing(workload, new EventStreams(servers, workload).writers());
      case STREAM_LOAD -> new EventStreams(servers, workload).loading();
      case QUEUE_PEAK, QUEUE_LATENCY -> duration -> runJobs(workload, duration);
      // These benchmarks must count every message.
      case LARGE, COLD, WRITES -> publishing(workload, Duration.ZERO);
      default -> publishing(workload, RAMP_UP);
    };
  }

  private Trial publishing(Workload workload, Duration rampUp) {
    return duration ->
        new WorkloadRun(servers, workload, publishers(workload)).run(rampUp, duration);
  }

  private Trial writing(Workload workload, List<Publishing> writers) {
    return duration -> new WorkloadRun(servers, workload, writers).run(RAMP_UP, duration);
  }

  private Sample runJobs(Workload workload, Duration duration) throws Exception {
    if (queue == null) {
      queue = new WorkQueue(servers);
    }
    List<Publishing> producers = publishers(workload).stream().map(queue::through).toList();
    return new WorkloadRun(servers, workload, producers).run(RAMP_UP, duration);
  }

  private Backlog stored(Workload workload, int messagesPerSecond) throws Exception {
    Backlog backlog = backlog(workload, messagesPerSecond);
    backlog.store(publisher);
    return backlog;
  }

  private Backlog backlog(Workload workload, int messagesPerSecond) {
    backlogs++;
    String prefix = WorkloadRun.SUBJECTS + "backlog-" + backlogs + ".";
    return new Backlog(
        servers, prefix, workload, Math.multiplyExact(messagesPerSecond, unitSeconds));
  }

  /** Returns one publisher per load thread. */
  private List<Publishing> publishers(Workload workload) {
    return switch (workload.mode()) {
      case PUBLISHER -> List.of(publisher);
      case CALLERS ->
          IntStream.range(0, Workload.CALLER_COUNT)
              .mapToObj(i -> callers.get(i % Servers.COUNT))
              .toList();
      case ALL_SERVERS -> pinned;
    };
  }
}

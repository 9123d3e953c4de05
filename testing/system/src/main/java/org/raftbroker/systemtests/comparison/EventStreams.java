package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.bench.Bodies;
import org.raftbroker.systemtests.comparison.Servers.Appending;
import org.raftbroker.systemtests.comparison.Servers.Publishing;

/** Event-sourced writers and readers. Each writer has its own subjects, so none has a conflict. */
final class EventStreams {
  private static final int APPENDED_EVENTS = 3;
  private static final int LOADED_EVENTS = 100;
  private static final int LOADED_STREAMS = 100;

  private final Servers servers;
  private final Bodies bodies;
  private final List<Appending> appenders = new ArrayList<>();
  private final Map<String, Long> lastIds = new ConcurrentHashMap<>();

  EventStreams(Servers servers, Workload workload) throws Exception {
    this.servers = servers;
    this.bodies = new Bodies(workload.traffic().bodyBytes());
    for (int server = 0; server < Servers.COUNT; server++) {
      appenders.add(servers.appender(server));
    }
  }

  /** Gives each publisher its own subjects. */
  static List<Publishing> separated(List<Publishing> writers, String name) {
    return IntStream.range(0, writers.size())
        .<Publishing>mapToObj(n ->
            (subject, body, key) -> writers.get(n).publish(subject + "." + name + n, body, key))
        .toList();
  }

  /** Returns writers that turn each publish into a conditional append. */
  List<Publishing> writers() {
    return separated(
        IntStream.range(0, Workload.CALLER_COUNT)
            .mapToObj(n -> writer(n, APPENDED_EVENTS))
            .toList(),
        "appender");
  }

  private Publishing writer(int number, int events) {
    return (subject, body, key) ->
        appenders
            .get(number % Servers.COUNT)
            .append(
                subject,
                lastIds.getOrDefault(subject, 0L),
                Stream.generate(bodies::next).limit(events).toList())
            .thenAccept(id -> lastIds.put(subject, id));
  }

  /** Stores interleaved streams, and returns the trial that loads one of them at a time. */
  Trial loading() throws Exception {
    Publishing writer = writer(0, LOADED_EVENTS / 10);
    for (int n = 0; n < 10 * LOADED_STREAMS; n++) {
      writer.publish(loadedSubject(n), new byte[0], "").join();
    }
    return this::load;
  }

  private Sample load(Duration duration) throws Exception {
    long startNanos = System.nanoTime();
    int loads = 0;
    for (; System.nanoTime() - startNanos < duration.toNanos(); loads++) {
      long events = servers.load(loads % Servers.COUNT, loadedSubject(loads));
      if (events != LOADED_EVENTS) {
        throw new IllegalStateException(loadedSubject(loads) + " has " + events + " events");
      }
    }
    return Sample.of(loads, System.nanoTime() - startNanos);
  }

  private static String loadedSubject(int number) {
    return WorkloadRun.SUBJECTS + "stream." + number % LOADED_STREAMS;
  }
}

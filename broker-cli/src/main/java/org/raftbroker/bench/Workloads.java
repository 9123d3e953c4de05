package org.raftbroker.bench;

import static org.raftbroker.bench.BenchSettings.require;

import java.io.PrintStream;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;

/**
 * The benchmark workloads. Each method connects to the cluster, runs a measurement, verifies the
 * results and disconnects.
 *
 * @param progress the stream that receives one progress line per second
 */
public record Workloads(BenchSettings settings, PrintStream progress) {
  /**
   * Maximum number of in-flight messages while a workload publishes the messages that it later
   * reads.
   */
  private static final int FILL_OUTSTANDING = 4096;

  /**
   * The timeout for publishing the messages that a read workload needs. A healthy node finishes
   * much sooner.
   */
  private static final Duration FILL_TIMEOUT = Duration.ofMinutes(10);

  public BenchResult publish(PublishMode mode, int outstanding) {
    require(outstanding >= 1, "at least 1 in-flight request is required (--outstanding)");
    try (Clients clients = Clients.open(settings)) {
      Meter meter = new Meter();
      Subjects subjects = new Subjects("publish", settings.subjects());
      Load load =
          new PublishLoad(
              clients.senders(mode, subjects, meter),
              traffic(outstanding).atRate(settings.ratePerSecond()),
              PublishLoad.UNLIMITED,
              settings.timeout());
      Map<String, String> parameters =
          parameters("outstanding", outstanding, "mode", mode.name().toLowerCase(Locale.ROOT));
      return new Measurement(settings, progress)
          .run(
              "publish",
              parameters,
              "messages",
              load,
              meter,
              failed -> subjects.checkDense(failed, meter));
    }
  }

  /** Publishes {@code messages} messages, spread over all subjects, then fetches them by ID. */
  public BenchResult fetch(int outstanding, int messages) {
    require(
        outstanding >= 1 && messages >= settings.subjects(),
        "at least 1 in-flight request and 1 message per subject are required"
            + " (--outstanding, --messages)");
    try (Clients clients = Clients.open(settings)) {
      Meter meter = new Meter();
      Subjects subjects = filled(clients, "fetch", messages, meter);
      Load load = new FetchLoad(clients, settings, outstanding, subjects, meter);
      Map<String, String> parameters = parameters("outstanding", outstanding, "stored", messages);
      return new Measurement(settings, progress)
          .run("fetch", parameters, "messages", load, meter, failed -> {});
    }
  }

  /**
   * Publishes {@code messages} messages, spread over all subjects, then repeatedly reads whole
   * subjects.
   */
  public BenchResult subscribe(int subscribers, int messages, boolean batches) {
    require(
        subscribers >= 1 && messages >= settings.subjects(),
        "at least 1 subscriber and 1 message per subject are required (--subscribers, --messages)");
    try (Clients clients = Clients.open(settings)) {
      Meter meter = new Meter();
      Subjects subjects = filled(clients, "subscribe", messages, meter);
      Load load = new ReplayLoad(clients, batches, subscribers, subjects, meter);
      String frames = batches ? "batches" : "single";
      Map<String, String> parameters =
          parameters("subscribers", subscribers, "stored", messages, "frames", frames);
      return new Measurement(settings, progress)
          .run("subscribe", parameters, "messages", load, meter, failed -> {});
    }
  }

  public BenchResult fanout(int subscribers, int publishers, int outstanding) {
    require(
        subscribers >= 1 && publishers >= 1,
        "at least 1 subscriber and 1 publisher are required (--subscribers, --publishers)");
    try (Clients clients = Clients.open(settings)) {
      Meter meter = new Meter();
      FanoutLoad load =
          new FanoutLoad(clients, settings, subscribers, publishers, outstanding, meter);
      Map<String, String> parameters =
          parameters(
              "subscribers", subscribers, "publishers", publishers, "outstanding", outstanding);
      parameters.remove("subjects");
      return new Measurement(settings, progress)
          .run("fanout", parameters, "deliveries", load, meter, load::check);
    }
  }

  private Traffic traffic(int outstanding) {
    return new Traffic(outstanding, 0, settings.bodyBytes(), settings.subjects());
  }

  private Subjects filled(Clients clients, String workload, int messages, Meter meter) {
    progress.printf("publishing %d messages to read%n", messages);
    Subjects subjects = new Subjects(workload, settings.subjects());
    PublishLoad fill =
        new PublishLoad(
            clients.senders(PublishMode.STREAM, subjects, meter),
            traffic(FILL_OUTSTANDING),
            messages,
            settings.timeout());
    fill.start();
    fill.finish(FILL_TIMEOUT);
    Meter.Interval filled = meter.nextInterval();
    if (filled.failed() > 0) {
      throw new BenchException(
          "could not publish the test data for the read benchmark: " + filled.failures());
    }
    subjects.checkDense(0, meter);
    return subjects;
  }

  /**
   * Returns the common parameters followed by the workload's parameters, which are given as
   * alternating names and values.
   */
  private Map<String, String> parameters(Object... namesAndValues) {
    Map<String, String> parameters = new LinkedHashMap<>();
    parameters.put("nodes", Integer.toString(settings.servers().size()));
    parameters.put(
        "clients", Integer.toString(settings.clientsPerNode() * settings.servers().size()));
    parameters.put("subjects", Integer.toString(settings.subjects()));
    parameters.put("body", Integer.toString(settings.bodyBytes()));
    if (settings.ratePerSecond() > 0) {
      parameters.put("rate", Double.toString(settings.ratePerSecond()));
    }
    for (int i = 0; i < namesAndValues.length; i += 2) {
      parameters.put(namesAndValues[i].toString(), namesAndValues[i + 1].toString());
    }
    return parameters;
  }
}

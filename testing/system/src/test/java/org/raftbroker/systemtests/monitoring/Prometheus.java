package org.raftbroker.systemtests.monitoring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.LocalPrometheus;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;

/** A real Prometheus on this machine. Not thread-safe. */
final class Prometheus implements AutoCloseable {
  private static final Duration START_TIMEOUT = Duration.ofSeconds(30);
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private final PortBlock ports = PortBlock.reserve();
  private final HttpClient http = HttpClient.newBuilder().connectTimeout(TIMEOUT).build();
  private final Program program;

  private Prometheus(LocalCluster cluster, UnaryOperator<String> edit, Path directory, Path log)
      throws IOException {
    List<Integer> targets =
        IntStream.rangeClosed(1, cluster.size())
            .mapToObj(n -> cluster.node(n).place().httpPort())
            .toList();
    var server = new LocalPrometheus(ports.port(1), targets);
    try {
      program =
          Program.start(log, "prometheus", server.configure(Repository.ROOT, directory, edit));
    } catch (IOException | UncheckedIOException e) {
      ports.close();
      throw e;
    }
  }

  static void requireOrSkip() {
    Program.requireOrSkip("apt-get install prometheus", "prometheus");
  }

  /**
   * Starts a Prometheus, and waits until it responds.
   *
   * @param directory the data directory
   */
  static Prometheus start(
      LocalCluster cluster, UnaryOperator<String> edit, Path directory, Path log)
      throws IOException {
    Prometheus prometheus = new Prometheus(cluster, edit, directory, log);
    try {
      Awaitility.await("Prometheus answers; " + log + " is its log")
          .atMost(START_TIMEOUT)
          .ignoreExceptionsInstanceOf(UncheckedIOException.class)
          // During startup, Prometheus already listens but responds with 503.
          .until(() -> prometheus.send("/-/ready").statusCode() == 200);
      return prometheus;
    } catch (RuntimeException | Error e) {
      prometheus.close();
      throw e;
    }
  }

  private String address() {
    return "127.0.0.1:" + ports.port(1);
  }

  /**
   * Evaluates an expression at the current time.
   *
   * @return the number of values
   * @throws IllegalStateException if Prometheus does not accept the expression; the message says
   *     why
   */
  int valuesOf(String expression) {
    Yaml data = get("query?query=" + URLEncoder.encode(expression, UTF_8));
    return data.at("result").items().size();
  }

  /** Evaluates an expression that selects alerts, and returns their names. */
  List<String> alertsOf(String expression) {
    Yaml data = get("query?query=" + URLEncoder.encode(expression, UTF_8));
    return data.at("result").items().stream()
        .map(series -> series.at("metric").at("alertname").text())
        .toList();
  }

  /** Returns the labels of each metric that was scraped or recorded. */
  SortedMap<String, SortedSet<String>> labelsByMetric() {
    SortedMap<String, SortedSet<String>> labels = new TreeMap<>();
    String everything = URLEncoder.encode("{__name__=~\".+\"}", UTF_8);
    for (Yaml series : get("series?match[]=" + everything).items()) {
      labels
          .computeIfAbsent(series.at("__name__").text(), name -> new TreeSet<>())
          .addAll(series.keys());
    }
    return labels;
  }

  /** Returns the target states, keyed by address: {@code up}, {@code down} or {@code unknown}. */
  Map<String, String> healthByTarget() {
    return get("targets").at("activeTargets").items().stream()
        .collect(
            Collectors.toMap(
                target -> target.at("labels").at("instance").text(),
                target -> target.at("health").text()));
  }

  /** Returns each rule's last evaluation result, keyed by rule name: {@code ok}, or the error. */
  Map<String, String> healthByRule() {
    return get("rules").at("groups").items().stream()
        .flatMap(group -> group.at("rules").items().stream())
        .collect(
            Collectors.toMap(
                rule -> rule.at("name").text(),
                rule -> rule.at("health").text() + rule.at("lastError").text()));
  }

  /** Returns the pending and the firing alerts. */
  Stream<Alert> alerts() {
    return get("alerts").at("alerts").items().stream()
        .map(alert ->
            new Alert(
                alert.at("labels").at("alertname").text(),
                alert.at("labels").at("namespace").text(),
                alert.at("state").text().equals("firing")));
  }

  record Alert(String name, String namespace, boolean fires) {}

  private Yaml get(String call) {
    HttpResponse<String> response = send("/api/v1/" + call.replace("[]", "%5B%5D"));
    Yaml reply = Yaml.parse(response.body());
    if (!reply.at("status").text().equals("success")) {
      throw new IllegalStateException(call + ": " + response.body());
    }
    return reply.at("data");
  }

  private HttpResponse<String> send(String path) {
    URI uri = URI.create("http://" + address() + path);
    try {
      return http.send(
          HttpRequest.newBuilder(uri).timeout(TIMEOUT).build(),
          HttpResponse.BodyHandlers.ofString());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    program.close();
    ports.close();
  }
}

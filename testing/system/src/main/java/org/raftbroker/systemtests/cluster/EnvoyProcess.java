package org.raftbroker.systemtests.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.Daemon;
import org.raftbroker.localservers.LocalEnvoy;
import org.raftbroker.localservers.PortBlock;

/** A running {@link LocalEnvoy}, whose clients may use certificates. Not thread-safe. */
public final class EnvoyProcess implements AutoCloseable {
  /**
   * The system property for the Envoy binary's path. If it is not set, {@code deploy/envoy-binary}
   * locates the binary.
   */
  private static final String PROGRAM = "envoy";

  private static final String NO_CLIENT_CA = "validation_context: {}";
  private static final Duration START_TIMEOUT = Duration.ofSeconds(30);
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private final PortBlock ports = PortBlock.reserve();
  private final HttpClient http = HttpClient.newBuilder().connectTimeout(TIMEOUT).build();
  private final Process process;

  private EnvoyProcess(
      Path program,
      String bootstrap,
      LocalCluster cluster,
      int node,
      Map<String, String> changes,
      Path directory,
      Path log)
      throws IOException {
    Map<String, String> replacements = new LinkedHashMap<>(changes);
    replacements.putIfAbsent("/etc/envoy-tls", directory.resolve("tls").toString());
    replacements.putIfAbsent(NO_CLIENT_CA, clientCa(directory.resolve("tls/ca.crt")));
    List<Integer> nodes =
        IntStream.range(0, cluster.size())
            .mapToObj(i -> cluster.node((node - 1 + i) % cluster.size() + 1).place().grpcPort())
            .toList();
    var envoy =
        new LocalEnvoy(
            ports.port(1),
            ports.port(2),
            ports.port(3),
            nodes,
            cluster.node(1).place().certificates().isPresent());
    process =
        Daemon.launch(
            program,
            envoy.configure(ServerProgram.repository(), directory, bootstrap, replacements),
            log);
  }

  /** Returns the Envoy binary, if there is one for this machine; the first call may download it. */
  public static Optional<Path> program() {
    String given = System.getProperty(PROGRAM, "");
    if (!given.isEmpty()) {
      return Optional.of(Path.of(given));
    }
    try {
      Process finder =
          new ProcessBuilder(ServerProgram.repository().resolve("deploy/envoy-binary").toString())
              .redirectError(ProcessBuilder.Redirect.INHERIT)
              .start();
      String found = new String(finder.getInputStream().readAllBytes(), UTF_8).strip();
      return finder.waitFor() == 0 ? Optional.of(Path.of(found)) : Optional.empty();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /**
   * Starts an Envoy, and waits until it accepts clients.
   *
   * @param bootstrap the name of a bootstrap file in {@code deploy/helm/envoy}
   * @param node the node to which a sidecar belongs
   * @param changes string replacements for the configuration files
   * @param directory the absolute path of the configuration directory; by default, certificates are
   *     in its {@code tls} subdirectory
   */
  public static EnvoyProcess start(
      Path program,
      String bootstrap,
      LocalCluster cluster,
      int node,
      Map<String, String> changes,
      Path directory,
      Path log) {
    EnvoyProcess envoy;
    try {
      envoy = new EnvoyProcess(program, bootstrap, cluster, node, changes, directory, log);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    try {
      Awaitility.await("Envoy takes clients; " + log + " is its log")
          .atMost(START_TIMEOUT)
          .pollInterval(Duration.ofMillis(50))
          .ignoreExceptionsInstanceOf(UncheckedIOException.class)
          .until(envoy::takesClients);
      return envoy;
    } catch (RuntimeException | Error e) {
      envoy.close();
      throw e;
    }
  }

  /** Returns whether Envoy is listening, and all nodes pass its health checks. */
  public boolean takesClients() {
    if (!process.isAlive()) {
      throw new IllegalStateException("Envoy exited with code " + process.exitValue());
    }
    return metric("envoy_listener_manager_workers_started") == 1
        && metric("envoy_listener_manager_total_listeners_active") == 2
        && metric("envoy_cluster_membership_healthy{envoy_cluster_name=\"nodes\"}")
            == metric("envoy_cluster_membership_total{envoy_cluster_name=\"nodes\"}");
  }

  /** Returns the changes that make a sidecar use a proxy's files from {@code brokerctl certs}. */
  public static Map<String, String> securedBy(Path certificates) {
    Map<String, String> changes = new LinkedHashMap<>(LocalEnvoy.certificatesIn(certificates));
    changes.put(NO_CLIENT_CA, clientCa(certificates.resolve("clients.crt")));
    return changes;
  }

  private static String clientCa(Path file) {
    return "validation_context: {trusted_ca: {filename: " + file + "}}";
  }

  /** Returns the port for clients, on 127.0.0.1. */
  public int port() {
    return ports.port(1);
  }

  /** Returns the value of an Envoy Prometheus series, or 0 if the series does not exist. */
  public double metric(String series) {
    Pattern line = Pattern.compile("(?m)^" + Pattern.quote(series) + "(?:\\{\\})? (\\S+)$");
    var found = line.matcher(metrics());
    return found.find() ? Double.parseDouble(found.group(1)) : 0;
  }

  private String metrics() {
    URI uri = URI.create("http://127.0.0.1:" + ports.port(3) + "/stats/prometheus");
    try {
      return http.send(
              HttpRequest.newBuilder(uri).timeout(TIMEOUT).build(),
              HttpResponse.BodyHandlers.ofString())
          .body();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    process.destroyForcibly().onExit().join();
    ports.close();
  }
}

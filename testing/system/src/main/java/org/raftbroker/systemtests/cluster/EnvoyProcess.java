package org.raftbroker.systemtests.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;

/**
 * A real Envoy on this machine, configured from {@code deploy/envoy}. Only the addresses and the
 * directories differ, and clients may use certificates. Not thread-safe.
 */
public final class EnvoyProcess implements AutoCloseable {
  /**
   * The system property for the Envoy binary's path. If it is not set, {@code deploy/envoy-binary}
   * locates the binary.
   */
  private static final String PROGRAM = "envoy";

  private static final String OWN_NODE = "address: 127.0.0.1, port_value: 9091";
  private static final String OTHER_NODES = "address: broker-peers, port_value: 9091";
  private static final Path SOURCE = ServerProgram.repository().resolve("deploy/envoy");
  private static final Path CONTRACT = ServerProgram.repository().resolve("proto/target");
  private static final Duration START_TIMEOUT = Duration.ofSeconds(30);
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private final PortBlock ports = PortBlock.reserve();
  private final HttpClient http = HttpClient.newBuilder().connectTimeout(TIMEOUT).build();
  private final Process process;

  private EnvoyProcess(
      Path program,
      String bootstrap,
      LocalCluster cluster,
      Map<String, String> changes,
      Path directory,
      Path log)
      throws IOException {
    Files.createDirectories(directory);
    Files.createDirectories(log.toAbsolutePath().getParent());
    Map<String, String> replacements = new LinkedHashMap<>(changes);
    Set<String> missing = new HashSet<>(changes.keySet());
    replacements.putIfAbsent("/etc/envoy-tls", directory.resolve("tls").toString());
    replacements.putIfAbsent("/etc/envoy-contract", CONTRACT.toRealPath().toString());
    replacements.putIfAbsent("/etc/envoy", directory.toString());
    replacements.putIfAbsent("address: 0.0.0.0, port_value: 8443", at(1));
    replacements.putIfAbsent("address: 127.0.0.1, port_value: 9901", at(2));
    replacements.putIfAbsent("address: 0.0.0.0, port_value: 9902", at(3));
    replacements.putIfAbsent(OWN_NODE, atNode(cluster, 1));
    replacements.putIfAbsent(OTHER_NODES, nodesExcept(cluster, 1));
    for (int n = 1; n <= cluster.size(); n++) {
      replacements.putIfAbsent("address: n" + n + ", port_value: 9091", atNode(cluster, n));
    }
    replacements.putIfAbsent(
        "validation_context: {}",
        "validation_context: {trusted_ca: {filename: " + directory.resolve("tls/ca.crt") + "}}");
    for (String file :
        List.of(
            "clients.yaml",
            "limits.yaml",
            "global-limits.yaml",
            "certificate.yaml",
            "proxy-certificate.yaml",
            "node-certificates.yaml",
            "client-certificates.yaml",
            bootstrap)) {
      String text = Files.readString(SOURCE.resolve(file));
      if (cluster.node(1).place().certificates().isEmpty()) {
        text = text.replaceAll("(?s)# Begin: for secured nodes.*?# End", "");
      }
      missing.removeIf(text::contains);
      for (Map.Entry<String, String> replacement : replacements.entrySet()) {
        text = text.replace(replacement.getKey(), replacement.getValue());
      }
      Files.writeString(directory.resolve(file), text);
    }
    if (!missing.isEmpty()) {
      throw new IllegalStateException(SOURCE + " does not have " + missing);
    }
    ProcessBuilder envoy =
        new ProcessBuilder(
                program.toString(),
                "--config-path",
                directory.resolve(bootstrap).toString(),
                "--concurrency",
                "2",
                "--file-flush-interval-msec",
                "100",
                "--disable-hot-restart",
                "--reject-unknown-dynamic-fields")
            .redirectErrorStream(true)
            .redirectOutput(log.toFile());
    if (System.getProperty("os.name").equals("Linux")) {
      // Give Envoy its own CPU share, as in a container; otherwise it competes with every client
      // thread.
      envoy.command().add(0, "setsid");
    }
    process = envoy.start();
  }

  /** Returns the Envoy binary, if there is one for this machine; the first call may download it. */
  public static Optional<Path> program() {
    String given = System.getProperty(PROGRAM, "");
    if (!given.isEmpty()) {
      return Optional.of(Path.of(given));
    }
    try {
      Process finder =
          new ProcessBuilder(SOURCE.resolveSibling("envoy-binary").toString())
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
   * @param bootstrap the name of a bootstrap file in {@code deploy/envoy}
   * @param changes string replacements for the configuration files
   * @param directory the absolute path of the configuration directory; by default, certificates are
   *     in its {@code tls} subdirectory
   */
  public static EnvoyProcess start(
      Path program,
      String bootstrap,
      LocalCluster cluster,
      Map<String, String> changes,
      Path directory,
      Path log) {
    EnvoyProcess envoy;
    try {
      envoy = new EnvoyProcess(program, bootstrap, cluster, changes, directory, log);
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

  private String at(int port) {
    return "address: 127.0.0.1, port_value: " + ports.port(port);
  }

  private static String atNode(LocalCluster cluster, int n) {
    return "address: 127.0.0.1, port_value: " + cluster.node(n).place().grpcPort();
  }

  /**
   * Returns the configuration changes that make an Envoy the sidecar of node {@code n} instead of
   * node 1.
   */
  public static Map<String, String> beside(LocalCluster cluster, int n) {
    return Map.of(OWN_NODE, atNode(cluster, n), OTHER_NODES, nodesExcept(cluster, n));
  }

  /** Lists one endpoint per node, because local nodes share an address and differ by port. */
  private static String nodesExcept(LocalCluster cluster, int own) {
    String nextEndpoint = "}}}\n              - endpoint: {address: {socket_address: {";
    return IntStream.rangeClosed(1, cluster.size())
        .filter(n -> n != own || cluster.size() == 1)
        .mapToObj(n -> atNode(cluster, n))
        .collect(Collectors.joining(nextEndpoint));
  }

  /** Returns the changes that make a sidecar use a proxy's files from {@code brokerctl certs}. */
  public static Map<String, String> securedBy(Path certificates) {
    return Map.of(
        "/etc/envoy-proxy",
        certificates.toString(),
        "/etc/envoy-tls",
        certificates.toString(),
        "validation_context: {}",
        "validation_context: {trusted_ca: {filename: " + certificates + "/clients.crt}}");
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

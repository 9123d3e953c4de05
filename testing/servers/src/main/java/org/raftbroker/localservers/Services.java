package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Manages the Serf agents, the Envoy sidecars and the Prometheus of {@code ./quickstart --full}.
 * Runs in the repository's root directory. A server that is already running is left alone.
 */
@Command(name = "services")
final class Services {
  private static final List<Integer> NODES = List.of(1, 2, 3);

  // Each node adds its number to these ports.
  private static final int SERF_RPC = 7370;
  private static final int SERF_GOSSIP = 7940;
  private static final int ENVOY = 8440;
  private static final int ENVOY_ADMIN = 9900;
  private static final int ENVOY_METRICS = 9910;
  private static final int NODE_GRPC = 9090;
  private static final int NODE_HTTP = 9390;

  private static final int PROMETHEUS = 9090;

  private final Path repository = Path.of("").toAbsolutePath();
  private final Path home = repository.resolve("data/services");
  private final Path nodeCertificates = repository.resolve("data/certs");

  @Option(names = "--port-offset")
  int offset;

  @Command(name = "check-ports")
  void checkPorts() throws IOException {
    for (Daemon server : all()) {
      server.requirePorts();
    }
  }

  @Command(name = "start-serf")
  void startSerf(@Parameters Path program) throws IOException, InterruptedException {
    for (int n : NODES) {
      if (serf(n).process().isEmpty()) {
        var agent =
            new LocalSerf("n" + n, port(SERF_GOSSIP, n), port(SERF_RPC, n), ports(SERF_GOSSIP));
        serf(n).start(program, agent.configure(repository, home.resolve("serf-keyring.json")));
      }
    }
  }

  @Command(name = "start-envoy")
  void startEnvoy(@Parameters Path program, @Parameters Path certificates)
      throws IOException, InterruptedException {
    for (int n : NODES) {
      if (envoy(n).process().isEmpty()) {
        List<Integer> nodes = new ArrayList<>(ports(NODE_GRPC));
        Collections.swap(nodes, 0, n - 1);
        var sidecar =
            new LocalEnvoy(
                port(ENVOY, n), port(ENVOY_ADMIN, n), port(ENVOY_METRICS, n), nodes, isSecured());
        envoy(n)
            .start(
                program,
                sidecar.configure(
                    repository,
                    envoy(n).directory(),
                    "sidecar.yaml",
                    LocalEnvoy.certificatesIn(certificates.toAbsolutePath())));
      }
    }
  }

  @Command(name = "start-prometheus")
  void startPrometheus(@Parameters Path program) throws IOException, InterruptedException {
    if (prometheus().process().isEmpty()) {
      var server = new LocalPrometheus(PROMETHEUS + offset, ports(NODE_HTTP));
      prometheus()
          .start(
              program,
              server.configure(repository, prometheus().directory(), this::withCredentials));
    }
  }

  private String withCredentials(String config) {
    String credentials =
        """
        scheme: https
        tls_config: {ca_file: ../../certs/ca.crt}
        authorization: {credentials_file: ../prometheus.token}
        """;
    String targets = "    static_configs:";
    return isSecured() ? config.replace(targets, credentials.indent(4) + targets) : config;
  }

  @Command(description = "Exits with 0 if all servers are running, and otherwise with 1.")
  int status() throws IOException {
    String row = "%-11s %-8s %-8s %-16s %s%n";
    System.out.printf(row, "SERVICE", "STATE", "PID", "ADDRESS", "LOG");
    int exitCode = 0;
    for (Daemon server : all()) {
      Optional<String> pid = server.process().map(process -> Long.toString(process.pid()));
      System.out.printf(
          row,
          server.name(),
          pid.isPresent() ? "running" : "stopped",
          pid.orElse("-"),
          "127.0.0.1:" + server.ports().get(0),
          repository.relativize(server.log()));
      exitCode |= pid.isPresent() ? 0 : 1;
    }
    return exitCode;
  }

  @Command
  void stop() throws IOException, InterruptedException {
    List<String> stopped = Daemon.stop(all()).stream().map(Daemon::name).toList();
    if (!stopped.isEmpty()) {
      System.out.println("stopped " + String.join(", ", stopped));
    }
  }

  private boolean isSecured() {
    return Files.exists(nodeCertificates.resolve("brokerctl-dev.txt"));
  }

  private List<Daemon> all() {
    return List.of(envoy(1), envoy(2), envoy(3), serf(1), serf(2), serf(3), prometheus());
  }

  private Daemon serf(int n) {
    return new Daemon(home, "serf" + n, List.of(port(SERF_RPC, n), port(SERF_GOSSIP, n)));
  }

  private Daemon envoy(int n) {
    return new Daemon(
        home, "envoy" + n, List.of(port(ENVOY, n), port(ENVOY_ADMIN, n), port(ENVOY_METRICS, n)));
  }

  private Daemon prometheus() {
    return new Daemon(home, "prometheus", List.of(PROMETHEUS + offset));
  }

  private List<Integer> ports(int base) {
    return NODES.stream().map(n -> port(base, n)).toList();
  }

  private int port(int base, int n) {
    return base + n + offset;
  }
}

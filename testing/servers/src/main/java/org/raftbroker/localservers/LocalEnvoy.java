package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * An Envoy on this machine, configured from {@code deploy/helm/envoy}. Only the addresses and the
 * directories differ.
 *
 * @param nodePorts the gRPC ports of all nodes; a sidecar belongs to the first
 * @param isSecured whether the nodes require TLS
 */
public record LocalEnvoy(
    int port, int adminPort, int metricsPort, List<Integer> nodePorts, boolean isSecured) {
  private static final String NEXT_ENDPOINT =
      "}}}\n              - endpoint: {address: {socket_address: {";

  /** Returns the changes that make Envoy use a proxy's files from {@code brokerctl certs}. */
  public static Map<String, String> certificatesIn(Path directory) {
    return Map.of("/etc/envoy-proxy", directory.toString(), "/etc/envoy-tls", directory.toString());
  }

  /**
   * Writes the configuration to an absolute directory, and returns Envoy's arguments.
   *
   * @param bootstrap {@code sidecar.yaml} or {@code front.yaml}
   * @param changes further string replacements, each of which must occur in a file
   */
  public List<String> configure(
      Path repository, Path directory, String bootstrap, Map<String, String> changes)
      throws IOException {
    Map<String, String> replacements = new LinkedHashMap<>(changes);
    replacements.putIfAbsent(
        "/etc/envoy-contract", repository.resolve("proto/target").toRealPath().toString());
    replacements.putIfAbsent("/etc/envoy", directory.toString());
    replacements.putIfAbsent(at(9091), at(nodePorts.get(0)));
    replacements.putIfAbsent(at(9901), at(adminPort));
    replacements.putIfAbsent("address: 0.0.0.0, port_value: 8443", at(port));
    replacements.putIfAbsent("address: 0.0.0.0, port_value: 9902", at(metricsPort));
    replacements.putIfAbsent("address: broker-peers, port_value: 9091", otherNodes());
    for (int n = 1; n <= nodePorts.size(); n++) {
      replacements.putIfAbsent("address: n" + n + ", port_value: 9091", at(nodePorts.get(n - 1)));
    }
    Set<String> missing = new HashSet<>(changes.keySet());
    Files.createDirectories(directory);
    try (var files = Files.newDirectoryStream(repository.resolve("deploy/helm/envoy"), "*.yaml")) {
      for (Path file : files) {
        String text = Files.readString(file);
        if (!isSecured) {
          text = text.replaceAll("(?s)# Begin: for secured nodes.*?# End", "");
        }
        missing.removeIf(text::contains);
        for (Map.Entry<String, String> replacement : replacements.entrySet()) {
          text = text.replace(replacement.getKey(), replacement.getValue());
        }
        Files.writeString(directory.resolve(file.getFileName()), text);
      }
    }
    if (!missing.isEmpty()) {
      throw new IllegalStateException("deploy/helm/envoy does not have " + missing);
    }
    return List.of(
        "--config-path",
        directory.resolve(bootstrap).toString(),
        "--concurrency",
        "2",
        "--file-flush-interval-msec",
        "100",
        "--disable-hot-restart",
        "--reject-unknown-dynamic-fields");
  }

  /** Lists one endpoint per node, because local nodes share an address and differ by port. */
  private String otherNodes() {
    return nodePorts.stream()
        .skip(nodePorts.size() == 1 ? 0 : 1)
        .map(LocalEnvoy::at)
        .collect(Collectors.joining(NEXT_ENDPOINT));
  }

  private static String at(int port) {
    return "address: 127.0.0.1, port_value: " + port;
  }
}

package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** A Prometheus on this machine, configured from {@code deploy/helm/prometheus}. */
public record LocalPrometheus(int port, List<Integer> nodeHttpPorts) {
  private static final String RULES = "raftbroker.rules.yaml";

  /**
   * Writes the configuration and the rules to a directory, and returns the server's arguments.
   *
   * @param edit changes the text of each file
   */
  public List<String> configure(Path repository, Path directory, UnaryOperator<String> edit)
      throws IOException {
    Path source = repository.resolve("deploy/helm/prometheus");
    String targets =
        nodeHttpPorts.stream()
            .map(node -> "\"127.0.0.1:" + node + "\"")
            .collect(Collectors.joining(", ", "targets: [", "]"));
    Path config = Files.createDirectories(directory).resolve("prometheus.yaml");
    Files.writeString(
        config,
        edit.apply(
            Files.readString(source.resolve("prometheus.yaml"))
                .replaceFirst("targets: .*", targets)));
    Files.writeString(
        directory.resolve(RULES), edit.apply(Files.readString(source.resolve(RULES))));
    return List.of(
        "--config.file=" + config,
        "--storage.tsdb.path=" + directory.resolve("tsdb"),
        "--web.listen-address=127.0.0.1:" + port);
  }
}

package org.raftbroker.server.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A configuration with only the required keys, for tests of individual sections. */
public final class MinimalConfig {
  private static final String YAML =
      """
      cluster:
        name: local
        members:
          - {id: n1, grpc: "127.0.0.1:9091", raft: "127.0.0.1:9191", http: "127.0.0.1:9391"}
      node: {id: n1, dataDir: data}
      """;

  private MinimalConfig() {}

  /** Writes a file with the minimal configuration plus the given sections. */
  public static Path with(Path directory, String sections) throws IOException {
    return Files.writeString(directory.resolve("broker.yaml"), YAML + sections);
  }
}

package org.raftbroker.server.config;

import java.nio.file.Path;
import java.util.List;

/** Indicates an invalid configuration that prevents startup. The message lists all problems. */
public final class ConfigException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  ConfigException(Path file, List<String> problems) {
    super(
        "%s in the configuration %s:\n  %s"
            .formatted(
                problems.size() == 1 ? "1 problem" : problems.size() + " problems",
                file,
                String.join("\n  ", problems)));
  }
}

package org.raftbroker.systemtests;

import java.nio.file.Path;

/** The directory for the nodes' logs in tests; kept after the run, next to the reports. */
final class TestLogs {
  private TestLogs() {}

  static Path directory(String test) {
    return Path.of("target", "node-logs", test).toAbsolutePath();
  }
}

package org.raftbroker.systemtests.support;

import java.nio.file.Path;

/** The directory for the nodes' logs in tests; kept after the run, next to the reports. */
public final class TestLogs {
  private TestLogs() {}

  public static Path directory(String test) {
    return Path.of("target", "node-logs", test).toAbsolutePath();
  }
}

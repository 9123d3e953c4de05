package org.raftbroker.systemtests.cluster;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * Lets the tools that observe a cluster run ahead of its load, with which they share the CPUs. Has
 * no effect without the privilege to raise a priority.
 */
public final class CpuPriority {
  private static final String HIGH = "-15";

  private static final boolean IS_PERMITTED = run("nice", "-n", HIGH, "nice").equals(HIGH);

  private CpuPriority() {}

  /** Returns the words that make the following command run at a high priority. */
  public static List<String> highPrefix() {
    return IS_PERMITTED ? List.of("nice", "-n", HIGH) : List.of();
  }

  /** Gives a Linux thread a high priority, or the default one. The thread may have ended. */
  public static void set(String threadId, boolean isHigh) {
    if (IS_PERMITTED) {
      run("renice", isHigh ? HIGH : "0", "-p", threadId);
    }
  }

  private static String run(String... command) {
    try {
      Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
      return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot run " + command[0], e);
    }
  }
}

package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.raftbroker.systemtests.cluster.ServerProgram;

/** Installs the third-party brokers, once per checkout. */
final class Programs {
  private static final Path SYSTEM_TESTS =
      ServerProgram.launcher().resolveSibling("../testing/system").normalize();
  private static final Duration INSTALL_TIMEOUT = Duration.ofMinutes(10);

  private Programs() {}

  /** Returns the Java that {@code bin/broker-server} uses. */
  static String serverJava() {
    String home = System.getenv().getOrDefault("JAVA_HOME", "");
    return home.isEmpty() ? "java" : home + "/bin/java";
  }

  static Path path(String inSystemTests) {
    return SYSTEM_TESTS.resolve(inSystemTests);
  }

  /**
   * Runs a command unless its output file exists.
   *
   * @return whether the file exists now; if not, the command has printed the reason
   */
  static boolean install(Path result, Map<String, String> environment, List<String> command)
      throws InterruptedException {
    if (Files.exists(result)) {
      return true;
    }
    System.err.println(String.join(" ", command));
    try {
      ProcessBuilder builder = new ProcessBuilder(command).inheritIO();
      builder.environment().putAll(environment);
      Process process = builder.start();
      if (!process.waitFor(INSTALL_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
        process.destroyForcibly();
        System.err.println("exited after " + INSTALL_TIMEOUT.toMinutes() + " minutes");
      }
    } catch (IOException notInstalled) {
      System.err.println(notInstalled.getMessage());
    }
    return Files.exists(result);
  }
}

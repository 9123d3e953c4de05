package org.raftbroker.systemtests.cluster;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.raftbroker.systemtests.Command;

/** Locates this repository's {@code bin/broker-server}. */
public final class ServerProgram {
  private static final Path LAUNCHER = Path.of("bin", "broker-server");

  private ServerProgram() {}

  /** Returns the root of the repository that contains the {@link #launcher}. */
  public static Path repository() {
    return launcher().resolve("../..").normalize();
  }

  /**
   * Returns the launcher. Searches the working directory and its parents.
   *
   * @throws IllegalStateException if there is no launcher, or the server is not built; the message
   *     says what to do
   */
  public static Path launcher() {
    Path start = Path.of("").toAbsolutePath();
    for (Path root = start; root != null; root = root.getParent()) {
      Path launcher = root.resolve(LAUNCHER);
      if (Files.isExecutable(launcher)) {
        if (!Files.isDirectory(root.resolve("broker-server/target/lib"))) {
          throw new IllegalStateException(
              "the server is not built; run `mvn -pl broker-server -am package` in " + root);
        }
        return launcher;
      }
    }
    throw new IllegalStateException("no " + LAUNCHER + " in or above " + start);
  }

  /** Returns the launcher of the previous release, which is built on first use. */
  public static Path previousRelease() {
    String script = repository().resolve("testing/previous-release").toString();
    return Path.of(Command.run(List.of(script)).strip()).resolve(LAUNCHER);
  }
}

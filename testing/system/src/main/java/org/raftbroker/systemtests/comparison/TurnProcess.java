package org.raftbroker.systemtests.comparison;

import com.google.gson.Gson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/** Runs a {@link Turn} in its own JVM, so that the load generator always starts cold. */
public final class TurnProcess {
  private static final String RESULT = "turn.json";

  private TurnProcess() {}

  /**
   * Starts the process and waits for it to exit. Deletes the servers' data and logs, unless the
   * measurement failed.
   *
   * @return the results, or empty on failure, in which case the process has printed the reason
   */
  public static Optional<Turn> run(Turn.Spec spec) throws IOException, InterruptedException {
    // Avoid the system temp directory, which may be in memory, where fsync is free.
    Path directory = Files.createTempDirectory(Programs.path("target"), "compare-");
    List<String> command = new ArrayList<>(spec.profile().loadPrefix());
    command.addAll(
        List.of(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx1500m",
            "-Dslf4j.internal.verbosity=ERROR",
            "-Djava.util.logging.config.file=/dev/null",
            "-cp",
            System.getProperty("java.class.path"),
            TurnProcess.class.getName(),
            new Gson().toJson(spec),
            directory.toString()));
    Process process = new ProcessBuilder(command).inheritIO().start();
    Thread onInterrupt =
        new Thread(
            () -> {
              process.destroy();
              process.onExit().join();
              DirectoryTree.delete(directory);
            });
    Runtime.getRuntime().addShutdownHook(onInterrupt);
    int status = process.waitFor();
    Runtime.getRuntime().removeShutdownHook(onInterrupt);
    if (status != 0) {
      System.err.println(spec.contender().id + " failed; its logs are kept in " + directory);
      return Optional.empty();
    }
    String response = Files.readString(directory.resolve(RESULT));
    DirectoryTree.delete(directory);
    return Optional.of(new Gson().fromJson(response, Turn.class));
  }

  /** Runs the measurement and saves its results as JSON. */
  public static void main(String[] args) throws Exception {
    // Without this handler, a crashed reader thread would only appear to be slow.
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, failure) -> {
          failure.printStackTrace();
          System.exit(1);
        });
    Turn turn = Turn.take(new Gson().fromJson(args[0], Turn.Spec.class), Path.of(args[1]));
    Files.writeString(Path.of(args[1], RESULT), new Gson().toJson(turn));
  }
}

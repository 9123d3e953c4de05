package org.raftbroker.systemtests.comparison;

import com.google.gson.Gson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.raftbroker.bench.FsyncProbe;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/** Runs a {@link Schedule} in its own JVM, because a profile applies to a whole process tree. */
public final class ScheduleProcess {
  private static final int STOP_TIMEOUT_SECONDS = 60;

  private ScheduleProcess() {}

  /**
   * Starts the process and waits for it to exit. Deletes the servers' data and logs, unless a
   * measurement failed.
   *
   * @return false on failure, in which case the process has printed the reason
   */
  public static boolean run(Plan plan, Path results) throws IOException, InterruptedException {
    // Avoid the system temp directory, which may be in memory, where fsync is free.
    Path directory = Files.createTempDirectory(Programs.path("target"), "compare-");
    // PostgreSQL may run as another user.
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    List<String> command = new ArrayList<>(plan.profile().loadPrefix());
    command.addAll(
        List.of(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx1500m",
            // Limit inlining as bin/broker-server does, or compiling the clients takes minutes.
            "-XX:FreqInlineSize=50",
            "-XX:InlineSmallCode=500",
            "-XX:MaxInlineLevel=5",
            "-Dslf4j.internal.verbosity=ERROR",
            "-Djava.util.logging.config.file=/dev/null",
            "-cp",
            System.getProperty("java.class.path"),
            ScheduleProcess.class.getName(),
            new Gson().toJson(plan),
            directory.toString(),
            results.toString()));
    Process process = new ProcessBuilder(command).inheritIO().start();
    Thread onInterrupt = new Thread(() -> abort(process, directory));
    Runtime.getRuntime().addShutdownHook(onInterrupt);
    int status = process.waitFor();
    try {
      Runtime.getRuntime().removeShutdownHook(onInterrupt);
    } catch (IllegalStateException shuttingDown) {
      return false;
    }
    if (status == 0) {
      DirectoryTree.delete(directory);
    } else {
      System.err.println("a measurement failed; the logs and data are kept in " + directory);
    }
    return status == 0;
  }

  private static void abort(Process process, Path directory) {
    List<ProcessHandle> servers = process.descendants().toList();
    process.destroy();
    process.onExit().completeOnTimeout(process, STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
    process.destroyForcibly();
    servers.forEach(ProcessHandle::destroyForcibly);
    DirectoryTree.delete(directory);
  }

  public static void main(String[] args) throws Exception {
    // Without this handler, a crashed reader thread would only appear to be slow.
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
      failure.printStackTrace();
      System.exit(1);
    });
    Plan plan = new Gson().fromJson(args[0], Plan.class);
    Path directory = Path.of(args[1]);
    new Schedule(plan, directory, Path.of(args[2]), FsyncProbe.medianMillis(directory)).run();
  }
}

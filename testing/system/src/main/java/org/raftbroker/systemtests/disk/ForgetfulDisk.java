package org.raftbroker.systemtests.disk;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.raftbroker.systemtests.cluster.ServerProgram;

/**
 * A disk that simulates power failures. A failure loses data that was not fsynced, as a real disk
 * does; the program {@code testing/forgetful-disk} defines the exact semantics. While the power is
 * off, all disk operations block: kill the processes that use the disk before calling {@link
 * #restorePower}. All data is in memory. Not thread-safe.
 */
public final class ForgetfulDisk implements AutoCloseable {
  private static final Path SOURCE =
      ServerProgram.launcher().resolveSibling("../testing/forgetful-disk").normalize();
  private static final Path PROGRAM = SOURCE.resolveSibling("system/target/forgetful-disk");

  private static final Duration BUILD_TIMEOUT = Duration.ofMinutes(5);
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(20);
  private static final Duration POLL = Duration.ofMillis(2);

  private final Path directory;
  private final Path log;
  private final Process process;
  private final Writer commands;
  private final BufferedReader responses;
  private boolean isOff;

  private ForgetfulDisk(Path directory, Path log, Process process) {
    this.directory = directory;
    this.log = log;
    this.process = process;
    this.commands = process.outputWriter(StandardCharsets.UTF_8);
    this.responses = process.inputReader(StandardCharsets.UTF_8);
  }

  /**
   * Builds the disk program. Must be called before {@link #mount}.
   *
   * @return the missing prerequisite; empty if this machine supports such disks
   * @throws IllegalStateException if the program does not compile
   */
  public static synchronized Optional<String> prepare() {
    if (!"root".equals(System.getProperty("user.name"))) {
      return Optional.of("root");
    }
    if (!Files.exists(Path.of("/dev/fuse"))) {
      return Optional.of("/dev/fuse");
    }
    if (go("mod", "download") != 0) {
      return Optional.of("Go and its modules");
    }
    if (go("build", "-o", PROGRAM.toString(), ".") != 0) {
      throw new IllegalStateException(SOURCE + " does not compile; the errors are above");
    }
    return Optional.empty();
  }

  private static int go(String... arguments) {
    try {
      ProcessBuilder go = new ProcessBuilder("go").directory(SOURCE.toFile()).inheritIO();
      go.command().addAll(List.of(arguments));
      Process process = go.start();
      return process.waitFor(BUILD_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
          ? process.exitValue()
          : -1;
    } catch (IOException notInstalled) {
      return -1;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /**
   * Mounts an empty disk.
   *
   * @param directory the mount point; created if it does not exist
   * @param seed determines which data is lost in a power failure
   * @param log the file that records the lost data
   */
  public static ForgetfulDisk mount(Path directory, long seed, Path log) {
    try {
      Files.createDirectories(directory);
      Process process =
          new ProcessBuilder(PROGRAM.toString(), directory.toString(), Long.toString(seed))
              .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile()))
              .start();
      ForgetfulDisk disk = new ForgetfulDisk(directory, log, process);
      disk.require("mounted");
      return disk;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public Path directory() {
    return directory;
  }

  /** Cuts the power now. Does nothing if it is off. */
  public void cutPower() {
    if (!isOff) {
      send("cut");
      require("off");
      isOff = true;
    }
  }

  /**
   * Cuts the power during a later fsync, which then does not return.
   *
   * @param count which fsync to interrupt; 1 means the next fsync
   * @param paths a regular expression; fsyncs of files whose path on this disk does not match are
   *     not counted
   */
  public void cutPowerDuringFsync(int count, String paths) {
    send("trap " + count + " " + paths);
    require("armed");
  }

  /**
   * Waits for the power failure scheduled by {@link #cutPowerDuringFsync}.
   *
   * @return false if the power is still on after {@code bound}
   */
  public boolean awaitPowerCut(Duration bound) {
    try {
      Awaitility.await().atMost(bound).pollInterval(POLL).until(responses::ready);
    } catch (ConditionTimeoutException e) {
      return false;
    }
    require("off");
    isOff = true;
    return true;
  }

  /** Remounts the disk, without the data lost in the power failure. */
  public void restorePower() {
    send("restore");
    require("mounted");
    isOff = false;
  }

  private void send(String command) {
    try {
      commands.write(command + "\n");
      commands.flush();
    } catch (IOException e) {
      throw new UncheckedIOException("the disk process has exited; see " + log, e);
    }
  }

  private void require(String response) {
    try {
      Awaitility.await("the disk in " + directory + " is " + response)
          .atMost(RESPONSE_TIMEOUT)
          .pollInterval(POLL)
          .until(() -> responses.ready() || !process.isAlive());
      String line = responses.readLine();
      if (!response.equals(line)) {
        throw new IllegalStateException(
            "expected \"%s\" from the disk process, but got \"%s\"; see %s"
                .formatted(response, line, log));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Unmounts the disk, even if processes still use it, and drops its data. */
  @Override
  public void close() {
    try {
      commands.close();
      if (!process.waitFor(RESPONSE_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
        process.destroyForcibly();
      }
    } catch (IOException ended) {
      // The disk has unmounted itself.
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}

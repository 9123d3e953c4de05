package org.raftbroker.systemtests.support;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.raftbroker.localservers.Daemon;

/** An external program that runs on this machine during a test. */
public final class Program implements AutoCloseable {
  private final String name;
  private final Process process;

  private Program(String name, Process process) {
    this.name = name;
    this.process = process;
  }

  /**
   * Skips the test, with a message, if one of these programs is not on the path.
   *
   * @param how installation instructions
   */
  public static void requireOrSkip(String how, String... names) {
    skipUnless(
        Stream.of(names).allMatch(name -> find(name).isPresent()),
        String.join(", ", names) + " (" + how + ")");
  }

  public static void skipUnless(boolean isThere, String needed) {
    String text = "skipped: needs " + needed;
    if (!isThere) {
      System.err.println(text);
    }
    assumeTrue(isThere, text);
  }

  /** Returns the executable with this name on the {@code PATH}. */
  static Optional<Path> find(String name) {
    return Stream.of(System.getenv().getOrDefault("PATH", "").split(File.pathSeparator))
        .map(directory -> Path.of(directory, name))
        .filter(Files::isExecutable)
        .findFirst();
  }

  /** Starts a program and redirects all its output to {@code log}. */
  public static Program start(Path log, String... command) {
    return start(log, command[0], List.of(command).subList(1, command.length));
  }

  public static Program start(Path log, String name, List<String> arguments) {
    try {
      return new Program(name, Daemon.launch(Path.of(name), arguments, log));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public void requireRunning() {
    if (!process.isAlive()) {
      throw new IllegalStateException(name + " has ended with " + process.exitValue());
    }
  }

  /** Kills the program and waits for it to exit. */
  @Override
  public void close() {
    process.destroyForcibly();
    try {
      var _ = process.waitFor(20, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}

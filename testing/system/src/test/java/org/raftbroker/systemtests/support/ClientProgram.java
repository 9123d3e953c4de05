package org.raftbroker.systemtests.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.raftbroker.systemtests.cluster.ServerProgram;

/** A program under {@code clients}, started with {@code clients/run}. Not thread-safe. */
public final class ClientProgram implements AutoCloseable {
  /** The exit code of {@code clients/build} if a toolchain or other prerequisite is missing. */
  private static final int EXIT_MISSING_TOOLCHAIN = 3;

  private static final Path CLIENTS =
      ServerProgram.launcher().resolveSibling("../clients").normalize();
  private static final Set<String> BUILT = new HashSet<>();

  private final Process process;
  private final Writer input;
  private final List<String> output = Collections.synchronizedList(new ArrayList<>());
  private final List<String> errorOutput = new CopyOnWriteArrayList<>();
  private final List<Thread> readers;

  private ClientProgram(Process process) {
    this.process = process;
    this.input = process.outputWriter(UTF_8);
    this.readers =
        List.of(
            read(process.inputReader(UTF_8), output),
            read(process.errorReader(UTF_8), errorOutput));
  }

  /** Builds a client. Skips the test, with a message, if its language is not installed. */
  public static void build(String name) throws InterruptedException {
    synchronized (BUILT) {
      if (BUILT.contains(name)) {
        return;
      }
      try (ClientProgram build = launch(List.of(CLIENTS.resolve("build").toString(), name))) {
        int code = build.awaitEnd(Duration.ofMinutes(10));
        String reported = String.join("\n", build.printed()) + "\n" + build.errorOutput();
        if (code == EXIT_MISSING_TOOLCHAIN) {
          System.err.println("!!! " + build.errorOutput());
        }
        assumeTrue(code != EXIT_MISSING_TOOLCHAIN, reported);
        if (code != 0) {
          throw new AssertionError(
              "clients/build " + name + " ended with " + code + ": " + reported);
        }
      }
      BUILT.add(name);
    }
  }

  /** Returns the project into which a client is installed. */
  public static Path directory(String name) {
    return CLIENTS.resolve("target").resolve(name);
  }

  /** Starts a client that {@link #build} has built. */
  public static ClientProgram start(String name, String... arguments) {
    return launch(command(name, arguments));
  }

  private static List<String> command(String name, String... arguments) {
    List<String> command = new ArrayList<>(List.of(CLIENTS.resolve("run").toString(), name));
    command.addAll(List.of(arguments));
    return command;
  }

  private static ClientProgram launch(List<String> command) {
    try {
      return new ClientProgram(new ProcessBuilder(command).start());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static Thread read(BufferedReader reader, List<String> lines) {
    Thread thread = new Thread(() -> reader.lines().forEach(lines::add), "output of a client");
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  public void input(String line) {
    try {
      input.write(line + "\n");
      input.flush();
    } catch (IOException e) {
      throw new UncheckedIOException("it has ended: " + errorOutput(), e);
    }
  }

  void forgetPrinted() {
    output.clear();
    errorOutput.clear();
  }

  /** Sends SIGTERM. Unlike {@link Process#destroy}, this keeps the output open. */
  public void terminate() {
    process.toHandle().destroy();
  }

  public boolean isRunning() {
    return process.isAlive();
  }

  /** Returns the lines that the program has written to standard output so far. */
  public List<String> printed() {
    return List.copyOf(output);
  }

  /** Returns the output lines that begin with the given word, with that word removed. */
  public List<String> printed(String word) {
    return printed().stream()
        .filter(line -> line.startsWith(word + " "))
        .map(line -> line.substring(word.length() + 1))
        .toList();
  }

  public String errorOutput() {
    return String.join("\n", errorOutput);
  }

  /**
   * Waits until the program has exited and all its output has been read, and returns its exit code.
   */
  public int awaitEnd(Duration bound) throws InterruptedException {
    if (!process.waitFor(bound.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new AssertionError(
          "it has not ended after " + bound + "; it printed: " + printed() + errorOutput());
    }
    for (Thread reader : readers) {
      reader.join(bound.toMillis());
    }
    return process.exitValue();
  }

  @Override
  public void close() {
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly();
  }
}

package org.raftbroker.systemtests.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** A program that reads and prints lines. Records its output, and the pauses in it. Thread-safe. */
public final class LineProgram implements AutoCloseable {
  private final String command;
  private final Process process;
  private final PrintStream input;
  private final Path log;
  private final List<String> lines = new ArrayList<>();
  private long lastLineNanos;
  private long longestSilenceNanos;

  private LineProgram(String command, Process process, Path log) {
    this.command = command;
    this.process = process;
    this.input = new PrintStream(process.getOutputStream(), true, UTF_8);
    this.log = log;
  }

  /** Starts a shell command in a directory. Its standard error goes to {@code log}. */
  public static LineProgram start(
      String command, Path directory, Map<String, String> environment, Path log)
      throws IOException {
    Files.createDirectories(log.getParent());
    ProcessBuilder builder =
        new ProcessBuilder("bash", "-c", "exec " + command)
            .directory(directory.toFile())
            .redirectError(log.toFile());
    builder.environment().putAll(environment);
    LineProgram program = new LineProgram(command, builder.start(), log);
    new Thread(() -> program.process.inputReader(UTF_8).lines().forEach(program::add), command)
        .start();
    return program;
  }

  private synchronized void add(String line) {
    longestSilenceNanos = longestSilence().toNanos();
    lastLineNanos = System.nanoTime();
    lines.add(line);
  }

  public void write(String line) {
    input.println(line);
  }

  public synchronized List<String> lines() {
    return List.copyOf(lines);
  }

  /** Returns the longest time without output, from the first line until now. */
  public synchronized Duration longestSilence() {
    return lines.isEmpty()
        ? Duration.ZERO
        : Duration.ofNanos(Math.max(longestSilenceNanos, System.nanoTime() - lastLineNanos));
  }

  /** Waits for the program to exit with an error, and returns its standard error. */
  public String awaitFailure() throws IOException, InterruptedException {
    assertThat(process.waitFor(1, TimeUnit.MINUTES)).as("%s has exited", this).isTrue();
    assertThat(process.exitValue()).as("exit code of %s", this).isNotZero();
    return Files.readString(log);
  }

  @Override
  public void close() {
    process.toHandle().destroyForcibly(); // unlike Process, leaves the output open for its reader
    process.onExit().join();
  }

  @Override
  public String toString() {
    return "%s (%s)".formatted(command, log.getFileName());
  }
}

package org.raftbroker.systemtests.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;

/**
 * A command line that runs in the root of the repository, as a user would type it. Not thread-safe.
 */
public final class Shell implements AutoCloseable {
  /** The command timeout, long enough to build a container image on a slow machine. */
  private static final Duration TIMEOUT = Duration.ofMinutes(20);

  private static final Duration CLEANUP_TIMEOUT = Duration.ofMinutes(1);
  private static final Pattern CHECK = Pattern.compile("(passed|FAILED|skipped): (.*)");

  private final String line;
  private final Path output;
  private final Process process;

  private Shell(String line, Path output, Process process) {
    this.line = line;
    this.output = output;
    this.process = process;
  }

  /** Starts a command with {@code exec}, so that the command receives signals directly. */
  public static Shell start(String line) throws IOException {
    // Use a file, because servers that outlive the command could keep a pipe open.
    Path output = Files.createTempFile("raftbroker-shell", ".log");
    ProcessBuilder builder =
        new ProcessBuilder("bash", "-c", "exec " + line)
            .directory(Repository.ROOT.toFile())
            .redirectErrorStream(true)
            .redirectOutput(output.toFile());
    return new Shell(line, output, builder.start());
  }

  /** Runs a command that must succeed, and returns its output without surrounding white space. */
  public static String run(String line) throws IOException, InterruptedException {
    try (Shell shell = start(line)) {
      shell.awaitSuccess();
      return shell.printed().strip();
    }
  }

  public static boolean succeeds(String line) throws IOException, InterruptedException {
    try (Shell shell = start(line)) {
      return shell.awaitEnd() == 0;
    }
  }

  /**
   * Runs a script, and returns a test for each line that begins with "passed:", "FAILED:" or
   * "skipped:". Fails if there is no such line, or if the script fails without naming a check.
   */
  public static Stream<DynamicTest> checksOf(String line) throws IOException, InterruptedException {
    try (Shell script = start(line)) {
      int code = script.awaitEnd();
      String printed = script.printed();
      List<Matcher> checks = printed.lines().map(CHECK::matcher).filter(Matcher::matches).toList();
      assertThat(checks).as("checks of %s, which printed:%n%s", line, printed).isNotEmpty();
      if (checks.stream().noneMatch(check -> check.group(1).equals("FAILED"))) {
        assertThat(code).as("exit code of %s, which printed:%n%s", line, printed).isZero();
      }
      return checks.stream().map(check -> toTest(check.group(1), check.group(2), printed));
    }
  }

  private static DynamicTest toTest(String result, String what, String printed) {
    return dynamicTest(
        what,
        () -> {
          Program.skipUnless(!result.equals("skipped"), what.replaceFirst(".*? needs ", ""));
          assertThat(result).as("%s; the script printed:%n%s", what, printed).isEqualTo("passed");
        });
  }

  /** Returns the standard output and standard error so far. */
  public String printed() throws IOException {
    return new String(Files.readAllBytes(output), UTF_8);
  }

  public boolean isRunning() {
    return process.isAlive();
  }

  public void terminate() {
    process.destroy();
  }

  /** Sends SIGINT, as Ctrl-C does. */
  public void interrupt() throws IOException, InterruptedException {
    run("bash -c 'kill -INT " + process.pid() + "'");
  }

  public void awaitSuccess() throws IOException, InterruptedException {
    int code = awaitEnd();
    assertThat(code).as("exit code of %s, which printed:%n%s", line, printed()).isZero();
  }

  /** Waits for the command to exit, and returns its exit code. */
  public int awaitEnd() throws IOException, InterruptedException {
    if (!process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
      throw new AssertionError(
          line + " still runs after " + TIMEOUT + "; it printed:\n" + printed());
    }
    return process.exitValue();
  }

  /**
   * Terminates the command if it is still running, and gives it time to stop its child processes.
   */
  @Override
  public void close() throws IOException {
    process.destroy();
    try {
      if (!process.waitFor(CLEANUP_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    Files.delete(output);
  }
}

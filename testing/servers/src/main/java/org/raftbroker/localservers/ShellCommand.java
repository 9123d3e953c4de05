package org.raftbroker.localservers;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Runs short-lived external commands to completion. */
final class ShellCommand {
  private ShellCommand() {}

  /**
   * The result of a program.
   *
   * @param output standard output and standard error, interleaved as they were written
   */
  record Response(int status, String output) {}

  /**
   * Runs a program with {@code input} as its standard input. Forces English output and removes the
   * PostgreSQL client variables from the environment.
   *
   * @throws IOException if the program is missing, or runs for longer than {@code limit}
   */
  static Response run(List<String> command, String input, Duration limit) throws IOException {
    // Redirect to files, because a server started by the program would keep a pipe open.
    Path in = Files.createTempFile("command", ".in");
    Path out = Files.createTempFile("command", ".out");
    try {
      Files.writeString(in, input);
      ProcessBuilder builder =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectInput(in.toFile())
              .redirectOutput(out.toFile());
      builder.environment().keySet().removeIf(name -> name.startsWith("PG"));
      builder.environment().put("LC_ALL", "C");
      Process process = builder.start();
      if (!process.waitFor(limit.toMillis(), TimeUnit.MILLISECONDS)) {
        process.destroyForcibly();
        throw new IOException(
            "timed out after " + limit + ": " + String.join(" ", command) + "\n" + text(out));
      }
      return new Response(process.exitValue(), text(out));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted: " + String.join(" ", command));
    } finally {
      Files.deleteIfExists(in);
      Files.deleteIfExists(out);
    }
  }

  /**
   * Runs a program like {@link #run}, and returns its output.
   *
   * @throws IOException if the program cannot run or fails; a failure includes the output
   */
  static String require(List<String> command, String input, Duration limit) throws IOException {
    Response response = run(command, input, limit);
    if (response.status() != 0) {
      throw new IOException(
          "failed with status "
              + response.status()
              + ": "
              + String.join(" ", command)
              + "\n"
              + response.output().strip());
    }
    return response.output();
  }

  private static String text(Path file) throws IOException {
    return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
  }
}

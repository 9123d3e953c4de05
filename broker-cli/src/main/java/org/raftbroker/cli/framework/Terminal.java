package org.raftbroker.cli.framework;

import com.google.protobuf.ByteString;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The input and output of a command. Output is buffered, so a command must flush it before going
 * idle. An interactive terminal can prompt the user.
 */
public record Terminal(InputStream in, StandardOutput out, PrintStream err, boolean interactive) {
  private static final int OUTPUT_BUFFER_BYTES = 64 * 1024;

  /** Returns the terminal for this process's standard streams. */
  @SuppressWarnings("SystemConsoleNull") // only Java 22 to 24 have a console without a terminal
  public static Terminal ofProcess() {
    return new Terminal(
        new FileInputStream(FileDescriptor.in),
        new StandardOutput(
            new BufferedOutputStream(
                new FileOutputStream(FileDescriptor.out), OUTPUT_BUFFER_BYTES)),
        new PrintStream(new FileOutputStream(FileDescriptor.err), true, StandardCharsets.UTF_8),
        System.console() != null);
  }

  public void line(String line) {
    // Avoid println, so that line endings are the same on every platform.
    out.print(line);
    out.write('\n');
  }

  /** Writes a body, followed by a newline unless {@code raw} is set. */
  public void body(ByteString body, boolean raw) {
    out.writeBytes(body.toByteArray());
    if (!raw) {
      out.write('\n');
    }
  }

  /** Prints an informational message on standard error. */
  public void note(String line) {
    err.print(line + "\n");
    err.flush();
  }

  /** Prompts the user and returns the reply, or null at the end of input. */
  @Nullable String ask(String question) throws IOException {
    err.print(question);
    err.flush();
    ByteString typed = new LineReader(in).next();
    if (typed == null) {
      note("");
      return null;
    }
    return typed.toStringUtf8().strip();
  }

  /**
   * Flushes the output. Returns false if writing has failed, as after {@code | head} or on a full
   * disk.
   */
  public boolean flush() {
    return !out.checkError();
  }
}

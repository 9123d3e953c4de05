package org.raftbroker.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.List;
import org.raftbroker.cli.framework.StandardOutput;
import org.raftbroker.cli.framework.Terminal;

/** One run of brokerctl: its exit code and its output. */
public record Ctl(int exitCode, ByteString outBytes, String err) {
  public static Ctl run(String... args) {
    return withInput("", args);
  }

  public static Ctl withInput(String input, String... args) {
    return run(new ByteArrayInputStream(input.getBytes(UTF_8)), false, args);
  }

  /** Runs brokerctl on a simulated terminal, with {@code typed} as the user's input. */
  public static Ctl atTerminal(String typed, String... args) {
    return run(new ByteArrayInputStream(typed.getBytes(UTF_8)), true, args);
  }

  private static Ctl run(InputStream in, boolean interactive, String... args) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    int exitCode = run(in, out, err, interactive, args);
    return new Ctl(exitCode, ByteString.copyFrom(out.toByteArray()), err.toString(UTF_8));
  }

  public static int run(
      InputStream in,
      OutputStream out,
      ByteArrayOutputStream err,
      boolean interactive,
      String... args) {
    return Brokerctl.run(
        new Terminal(in, new StandardOutput(out), new PrintStream(err, true, UTF_8), interactive),
        args);
  }

  public String out() {
    return outBytes.toStringUtf8();
  }

  public List<String> lines() {
    return out().lines().toList();
  }
}

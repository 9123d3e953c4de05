package org.raftbroker.localservers;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A server that outlives the program that starts it. Its PID file and log are in {@code home/name}.
 *
 * @param home an absolute directory that appears in the server's arguments
 * @param ports the server's loopback ports; the first opens when the server is ready
 */
public record Daemon(Path home, String name, List<Integer> ports) {
  /** How long a starting server may log nothing. */
  private static final Duration SILENCE_TIMEOUT = Duration.ofMinutes(1);

  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(20);
  private static final long POLL_MILLIS = 50;
  private static final int SHOWN_LINES = 10;

  /** Starts a program with all its output in a log file. */
  public static Process launch(Path program, List<String> arguments, Path log) throws IOException {
    List<String> command = new ArrayList<>();
    if (System.getProperty("os.name").equals("Linux")) {
      // A session has its own CPU share, as a container does, and ignores the terminal's signals.
      command.add("setsid");
    }
    command.add(program.toString());
    command.addAll(arguments);
    Files.createDirectories(log.toAbsolutePath().getParent());
    return new ProcessBuilder(command)
        .redirectInput(new File("/dev/null"))
        .redirectErrorStream(true)
        .redirectOutput(log.toFile())
        .start();
  }

  Path directory() {
    return home.resolve(name);
  }

  Path log() {
    return directory().resolve("output.log");
  }

  /** Returns the running server. Ignores another process that has reused its PID. */
  Optional<ProcessHandle> process() throws IOException {
    Path file = directory().resolve("pid");
    String pid = Files.exists(file) ? Files.readString(file).strip() : "";
    return pid.matches("[0-9]{1,18}")
        ? ProcessHandle.of(Long.parseLong(pid))
            .filter(found -> found.info().commandLine().orElse("").contains(home.toString()))
        : Optional.empty();
  }

  /** Fails if the server is stopped and another program has one of its ports. */
  void requirePorts() throws IOException {
    for (int port : ports) {
      if (process().isEmpty() && isOpen(port)) {
        throw new IOException(
            "%s needs port %s, which is in use; stop the program that 'lsof -i :%2$s' shows, or use --port-offset"
                .formatted(name, port));
      }
    }
  }

  /** Starts the server, and waits until it is ready. */
  void start(Path program, List<String> arguments) throws IOException, InterruptedException {
    Process process = launch(program, arguments, log());
    Files.writeString(directory().resolve("pid"), process.pid() + "\n");
    while (!isOpen(ports.get(0))) {
      long silentMillis = System.currentTimeMillis() - Files.getLastModifiedTime(log()).toMillis();
      if (!process.isAlive() || silentMillis > SILENCE_TIMEOUT.toMillis()) {
        process.destroyForcibly();
        List<String> lines = Files.readAllLines(log());
        throw new IOException(
            "%s did not start; the end of %s:\n  %s"
                .formatted(
                    name,
                    log(),
                    String.join(
                        "\n  ",
                        lines.subList(Math.max(0, lines.size() - SHOWN_LINES), lines.size()))));
      }
      Thread.sleep(POLL_MILLIS);
    }
  }

  /** Stops servers in parallel, and returns those that were running. */
  static List<Daemon> stop(List<Daemon> servers) throws IOException, InterruptedException {
    List<Daemon> running = new ArrayList<>();
    for (Daemon server : servers) {
      server.process().filter(ProcessHandle::destroy).ifPresent(signalled -> running.add(server));
    }
    long beganNanos = System.nanoTime();
    for (Daemon server : running) {
      for (var process = server.process(); process.isPresent(); process = server.process()) {
        if (System.nanoTime() - beganNanos > STOP_TIMEOUT.toNanos()) {
          process.get().destroyForcibly();
        }
        Thread.sleep(POLL_MILLIS); // onExit does not detect zombies
      }
    }
    return running;
  }

  private static boolean isOpen(int port) {
    try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
      return socket.isConnected();
    } catch (IOException refused) {
      return false;
    }
  }
}

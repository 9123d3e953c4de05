package org.raftbroker.systemtests.cluster;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * One node as an operating system process, started with the real launcher. Tests can kill, stop and
 * restart it. Not thread-safe.
 */
public final class BrokerProcess {
  private static final Duration POLL = Duration.ofMillis(50);
  private static final Duration HTTP_TIMEOUT = Duration.ofSeconds(2);

  /** Prometheus' default. Unlike a probe, a scrape must outlast a full garbage collection. */
  private static final Duration SCRAPE_TIMEOUT = Duration.ofSeconds(10);

  private static final Duration KILL_TIMEOUT = Duration.ofSeconds(20);

  private final NodePlace place;
  private final Path configFile;
  private final Path logFile;
  private final Map<String, String> environment = new HashMap<>();
  // Volatile because the shutdown hook that kills the nodes also reads it.
  private volatile @Nullable Process process;

  /** The launcher of another build, if one was installed. */
  private volatile @Nullable Path launcher;

  public BrokerProcess(NodePlace place, Path configFile, Path logFile) {
    this.place = place;
    this.configFile = configFile;
    this.logFile = logFile;
  }

  public String id() {
    return place.id();
  }

  public NodePlace place() {
    return place;
  }

  /** Switches to another build of {@code bin/broker-server}, effective at the next start. */
  public void install(Path otherLauncher) {
    launcher = otherLauncher;
  }

  public Path configFile() {
    return configFile;
  }

  public Path logFile() {
    return logFile;
  }

  /**
   * Returns the environment variables for the next start, in addition to those of this JVM. {@code
   * BROKER_…} variables override node settings.
   */
  public Map<String, String> environment() {
    return environment;
  }

  /** Starts the process without waiting for readiness; see {@link #awaitReady}. */
  public void start() {
    if (isRunning()) {
      throw new IllegalStateException(id() + " is already running as process " + pid());
    }
    List<String> command = new ArrayList<>(place.commandPrefix());
    command.add((launcher == null ? ServerProgram.launcher() : launcher).toString());
    command.add("--config");
    command.add(configFile.toString());
    try {
      ProcessBuilder builder =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.appendTo(logFile.toFile()));
      // Limit memory, because several nodes share this machine.
      builder.environment().putIfAbsent("BROKER_MEMORY", "768MiB");
      builder.environment().putAll(environment);
      process = builder.start();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot start " + command, e);
    }
  }

  /**
   * Waits until the node reports that it is ready.
   *
   * @throws IllegalStateException if the process exits instead, or is not ready in time; the
   *     message contains its last log lines
   */
  public void awaitReady(Duration bound) {
    try {
      Awaitility.await(id() + " is ready")
          .atMost(bound)
          .pollInterval(POLL)
          .until(() -> !isRunning() || httpStatus("/readyz") == HttpURLConnection.HTTP_OK);
    } catch (ConditionTimeoutException e) {
      throw new IllegalStateException(
          id()
              + " is not ready after "
              + bound.toSeconds()
              + " s; it says: "
              + readiness()
              + "\n"
              + lastLogLines(60),
          e);
    }
    if (!isRunning()) {
      throw new IllegalStateException(
          id() + " exited with code " + exitCode() + "\n" + lastLogLines(60));
    }
  }

  /** Returns the node's own explanation of why it is not ready. */
  public String readiness() {
    try {
      HttpURLConnection connection = connect("/readyz");
      int status = connection.getResponseCode();
      try (InputStream body =
          status == HttpURLConnection.HTTP_OK
              ? connection.getInputStream()
              : connection.getErrorStream()) {
        return body == null
            ? "HTTP " + status
            : new String(body.readAllBytes(), StandardCharsets.UTF_8);
      }
    } catch (IOException down) {
      return "nothing (" + down + ")";
    }
  }

  /** Returns the HTTP status of a GET request, or 0 if the node does not respond. */
  public int httpStatus(String path) {
    try {
      HttpURLConnection connection = connect(path);
      try {
        return connection.getResponseCode();
      } finally {
        connection.disconnect();
      }
    } catch (IOException down) {
      return 0;
    }
  }

  public String httpBody(String path) {
    try {
      HttpURLConnection connection = connect(path);
      connection.setReadTimeout((int) SCRAPE_TIMEOUT.toMillis());
      try (var body = connection.getInputStream()) {
        return new String(body.readAllBytes(), StandardCharsets.UTF_8);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private HttpURLConnection connect(String path) throws IOException {
    URI uri = URI.create("http://" + place.clientHost() + ":" + place.httpPort() + path);
    HttpURLConnection connection = (HttpURLConnection) uri.toURL().openConnection();
    connection.setConnectTimeout((int) HTTP_TIMEOUT.toMillis());
    connection.setReadTimeout((int) HTTP_TIMEOUT.toMillis());
    return connection;
  }

  /**
   * Sends SIGKILL and waits until the process has exited. Also works on a paused process. Does
   * nothing if the process is not running.
   */
  public void kill() {
    Process victim = process;
    if (victim != null) {
      victim.destroyForcibly();
      awaitEnd(KILL_TIMEOUT);
    }
  }

  /** Sends SIGTERM. */
  public void terminate() {
    running().destroy();
  }

  /** Sends SIGSTOP: the process keeps its connections and its files, but does nothing. */
  public void pause() {
    signal("STOP");
  }

  /** Sends SIGCONT. */
  public void resume() {
    signal("CONT");
  }

  private void signal(String name) {
    try {
      int status = new ProcessBuilder("kill", "-" + name, Long.toString(pid())).start().waitFor();
      if (status != 0) {
        throw new IllegalStateException("kill -" + name + " " + pid() + " answered " + status);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /**
   * Waits for the process to exit, and returns its exit code.
   *
   * @throws IllegalStateException if it is still running after {@code bound}
   */
  public int awaitEnd(Duration bound) {
    try {
      if (!started().waitFor(bound.toMillis(), TimeUnit.MILLISECONDS)) {
        throw new IllegalStateException(
            id() + " is still running after " + bound.toSeconds() + " s\n" + lastLogLines(60));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
    return exitCode();
  }

  public boolean isRunning() {
    Process current = process;
    return current != null && current.isAlive();
  }

  public long pid() {
    return running().pid();
  }

  private int exitCode() {
    return started().exitValue();
  }

  private Process started() {
    Process current = process;
    if (current == null) {
      throw new IllegalStateException(id() + " was never started");
    }
    return current;
  }

  private Process running() {
    if (!isRunning()) {
      throw new IllegalStateException(id() + " is not running");
    }
    return started();
  }

  public long residentBytes() {
    return procValue("status", "VmRSS") * 1024;
  }

  /** Returns the resident memory that no file backs. */
  public long anonymousBytes() {
    return procValue("status", "RssAnon") * 1024;
  }

  /** Returns what the process has passed to write calls since its start, including to sockets. */
  public long writtenBytes() {
    return procValue("io", "wchar");
  }

  /** Returns the CPU time of each live thread by its ID, except for the JIT compilers. */
  public Map<Long, Long> cpuMillisByThread() throws IOException {
    Map<Long, Long> millis = new HashMap<>();
    try (var threads = Files.newDirectoryStream(Path.of("/proc/" + pid(), "task"))) {
      for (Path thread : threads) {
        try {
          if (!Files.readString(thread.resolve("comm")).contains("Compiler")) {
            long nanos =
                Long.parseLong(Files.readString(thread.resolve("schedstat")).split(" ", -1)[0]);
            millis.put(Long.valueOf(thread.getFileName().toString()), nanos / 1_000_000);
          }
        } catch (IOException e) {
          if (Files.exists(thread)) { // otherwise, the thread has just ended
            throw e;
          }
        }
      }
    }
    return millis;
  }

  private long procValue(String file, String key) {
    try (Stream<String> lines = Files.lines(Path.of("/proc/" + pid(), file))) {
      return lines
          .filter(line -> line.startsWith(key + ":"))
          .mapToLong(line -> Long.parseLong(line.replaceAll("[^0-9]", "")))
          .findFirst()
          .orElseThrow(() -> new IllegalStateException("no " + key + " of process " + pid()));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the node's complete log output, across restarts. */
  public String log() {
    try {
      return Files.exists(logFile) ? Files.readString(logFile, StandardCharsets.ISO_8859_1) : "";
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public String lastLogLines(int count) {
    List<String> lines = log().lines().toList();
    return "last lines of "
        + logFile
        + ":\n"
        + String.join("\n", lines.subList(Math.max(0, lines.size() - count), lines.size()));
  }

  /**
   * Returns the first log entry of a shard on this node's disk, including those kept for other
   * replicas.
   */
  public long firstLogIndex(int shard) throws IOException {
    UUID group =
        UUID.nameUUIDFromBytes(
            ("raftbroker/systemtests/" + shard).getBytes(StandardCharsets.UTF_8));
    try (Stream<Path> files = Files.walk(place().dataDirectory().resolve("raft/" + group), 3)) {
      return files
          .map(file -> file.getFileName().toString())
          .filter(name -> name.startsWith("log_"))
          .mapToLong(name -> Long.parseLong(name.replaceAll("log_\\D*(\\d+).*", "$1")))
          .min()
          .orElse(0);
    }
  }
}

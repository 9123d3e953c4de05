package org.raftbroker.cli.dev;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;

/** Three nodes on this machine, with all their files in one directory. Not thread-safe. */
final class LocalCluster {
  // How long a startup may make no progress. A typical machine needs a tenth of this time.
  private static final Duration START_TIMEOUT = Duration.ofMinutes(2);
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(45);

  /** How long to wait for a port to become free. A killed node's ports may stay in use briefly. */
  private static final Duration PORT_TIMEOUT = Duration.ofSeconds(3);

  private static final Duration POLL = Duration.ofMillis(100);

  /** Keeps all ports below the ephemeral range, in which any outgoing connection may take them. */
  private static final int MAX_PORT_OFFSET = 23_000;

  /** A marker file that distinguishes development certificates from those of a real cluster. */
  private static final String OWN_CERTIFICATES = "brokerctl-dev.txt";

  private final Path directory;
  private final List<LocalNode> nodes;

  LocalCluster(Path directory) throws IOException {
    this(directory, null);
  }

  /**
   * Locates a new or existing cluster.
   *
   * @param portOffset the amount to add to all ports, or null to keep the cluster's ports
   * @throws Failure if the offset is out of range, or the cluster exists with another offset
   */
  LocalCluster(Path directory, @Nullable Integer portOffset) throws IOException {
    int requested = portOffset == null ? 0 : portOffset;
    if (requested < 0 || requested > MAX_PORT_OFFSET) {
      throw Failure.usage(
          "--port-offset is %s; it must be 0 to %s".formatted(requested, MAX_PORT_OFFSET));
    }
    int offset = LocalNode.portOffsetIn(directory).orElse(requested);
    if (portOffset != null && offset != requested) {
      throw Failure.usage(
          "%s contains a cluster with --port-offset %s, which cannot change; delete it with 'dev down --delete'"
              .formatted(directory, offset));
    }
    // The cluster's processes are identified by this path, so resolve symbolic links.
    this.directory = directory.toFile().getCanonicalFile().toPath();
    this.nodes = LocalNode.allIn(this.directory, offset);
  }

  List<LocalNode> nodes() {
    return nodes;
  }

  Path certificates() {
    return directory.resolve("certs");
  }

  Path certificatesOf(LocalNode node) {
    return certificates().resolve("nodes").resolve(node.id());
  }

  Path adminToken() {
    return directory.resolve("admin.token");
  }

  boolean exists() {
    return nodes.stream().anyMatch(LocalNode::isConfigured);
  }

  boolean isSecured() {
    return Files.exists(certificates().resolve(OWN_CERTIFICATES));
  }

  /**
   * Marks the cluster as secured. Fails if the directory holds credentials (certificates or a
   * token) that were not created by {@code brokerctl dev}.
   */
  void secure() throws IOException {
    if (isSecured()) {
      return;
    }
    for (Path path : List.of(certificates(), adminToken())) {
      if (Files.exists(path)) {
        throw Failure.usage(path + " was not created by brokerctl dev; choose another --dir");
      }
    }
    Files.writeString(
        Files.createDirectories(certificates()).resolve(OWN_CERTIFICATES),
        "brokerctl dev renews and deletes these certificates.\n");
  }

  /** Writes the missing configuration files, appending the given YAML sections. */
  void configure(int shards, String sections) throws IOException, InterruptedException {
    if (!exists()) {
      // Fail while the user can still choose other ports.
      for (LocalNode node : nodes) {
        awaitPorts(node);
      }
    }
    for (LocalNode node : nodes) {
      String security =
          """
          security:
            certificates: %s
            clientAuthorities: %s
          """
              .formatted(
                  LocalNode.quoted(certificatesOf(node)),
                  LocalNode.quoted(certificatesOf(node).resolve("clients.crt")));
      node.configure(shards, isSecured() ? security + sections : sections);
    }
  }

  /**
   * Starts the nodes that are not running, waits until all nodes are ready, and returns the newly
   * started nodes. On failure or interruption, signals the newly started nodes to stop.
   *
   * @param extraTime time to add to the startup timeout
   */
  List<LocalNode> start(
      Path launcher, List<String> options, Duration extraTime, StartupProgress progress)
      throws IOException, InterruptedException {
    try (FileChannel config = FileChannel.open(nodes.get(0).config(), StandardOpenOption.WRITE)) {
      var _ = config.lock(); // stops concurrent commands from starting a node twice
      return startMissing(launcher, options, START_TIMEOUT.plus(extraTime), progress);
    }
  }

  private List<LocalNode> startMissing(
      Path launcher, List<String> options, Duration bound, StartupProgress progress)
      throws IOException, InterruptedException {
    List<LocalNode> missing = new ArrayList<>();
    for (LocalNode node : nodes) {
      if (node.process().isEmpty()) {
        awaitPorts(node);
        missing.add(node);
      }
    }
    Map<LocalNode, Process> started = new LinkedHashMap<>();
    try {
      for (LocalNode node : missing) {
        started.put(node, node.start(launcher, options));
      }
      awaitReady(started, bound, progress);
      return missing;
    } catch (IOException | InterruptedException | RuntimeException e) {
      started.values().forEach(Process::destroy);
      throw e;
    }
  }

  private static void awaitPorts(LocalNode node) throws InterruptedException {
    long deadlineNanos = System.nanoTime() + PORT_TIMEOUT.toNanos();
    for (Optional<Integer> port = node.takenPort(); port.isPresent(); port = node.takenPort()) {
      if (isOver(deadlineNanos)) {
        throw failure(
            ("%s needs port %s, which is in use; stop the program that 'lsof -i :%2$s' shows,"
                    + " or create the cluster with --port-offset %s")
                .formatted(node.id(), port.get(), (node.portOffset() + 1000) % MAX_PORT_OFFSET));
      }
      Thread.sleep(POLL.toMillis()); // poll interval
    }
  }

  private void awaitReady(Map<LocalNode, Process> started, Duration bound, StartupProgress progress)
      throws IOException, InterruptedException {
    long startNanos = System.nanoTime();
    List<LocalNode> awaited = new ArrayList<>(nodes);
    while (true) {
      Duration waited = Duration.ofNanos(System.nanoTime() - startNanos);
      awaited.removeIf(node -> progress.poll(node, waited));
      if (awaited.isEmpty()) {
        return;
      }
      // Check every process, because bootstrapping needs all nodes.
      for (Map.Entry<LocalNode, Process> each : started.entrySet()) {
        if (!each.getValue().isAlive()) {
          throw failure(each.getKey(), "exited during startup");
        }
      }
      if (waited.minus(progress.lastProgress()).compareTo(bound) > 0) {
        throw failure(awaited.get(0), "is not ready after " + waited.toSeconds() + " s");
      }
      Thread.sleep(POLL.toMillis()); // poll interval
    }
  }

  /** Stops all nodes in parallel, and reports what happened to each node that was running. */
  void stop(Consumer<String> report) throws IOException, InterruptedException {
    List<LocalNode> stopping = new ArrayList<>();
    for (LocalNode node : nodes) {
      if (node.process().filter(ProcessHandle::destroy).isPresent()) {
        stopping.add(node);
      }
    }
    long deadlineNanos = System.nanoTime() + STOP_TIMEOUT.toNanos();
    for (LocalNode node : stopping) {
      boolean isKilled = false;
      for (var process = node.process(); process.isPresent(); process = node.process()) {
        isKilled |= isOver(deadlineNanos) && process.get().destroyForcibly();
        Thread.sleep(POLL.toMillis()); // poll, because onExit does not detect zombies
      }
      report.accept(
          isKilled
              ? "killed %s, which did not stop in time; see %s".formatted(node.id(), node.log())
              : "stopped " + node.id());
    }
    if (stopping.isEmpty()) {
      report.accept("no node is running in " + directory);
    }
  }

  /** Deletes the cluster's files. Also deletes the directory if no other files remain. */
  void delete() throws IOException {
    Stream<Path> secrets = isSecured() ? Stream.of(certificates(), adminToken()) : Stream.empty();
    Stream<Path> data = nodes.stream().filter(LocalNode::isConfigured).map(LocalNode::directory);
    for (Path path : Stream.concat(data, secrets).filter(Files::exists).toList()) {
      MoreFiles.deleteRecursively(path, RecursiveDeleteOption.ALLOW_INSECURE);
    }
    if (Files.isDirectory(directory)) {
      try (Stream<Path> left = Files.list(directory)) {
        if (left.findAny().isEmpty()) {
          Files.delete(directory);
        }
      }
    }
  }

  private static boolean isOver(long deadlineNanos) {
    return System.nanoTime() - deadlineNanos > 0;
  }

  private static Failure failure(LocalNode node, String what) throws IOException {
    return failure(
        "%s %s; last lines of %s:%s".formatted(node.id(), what, node.log(), node.endOfLog()));
  }

  static Failure failure(String message) {
    return new Failure("DEV", "", message, ExitCode.REJECTED);
  }
}

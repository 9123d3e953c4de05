package org.raftbroker.cli.dev;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.gson.JsonElement;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.Failure;

/**
 * One of the three nodes of a cluster on this machine: its files, its ports and its process.
 *
 * @param cluster the real path of the cluster's directory
 * @param number 1, 2 or 3; also the last digit of the node's default port numbers
 * @param portOffset the amount added to each default port
 */
record LocalNode(Path cluster, int number, int portOffset) {
  static final String CLUSTER_NAME = "local";

  private static final int GRPC = 9090;
  private static final int RAFT = 9190;
  private static final int GOSSIP = 9290;
  private static final int HTTP = 9390;
  private static final Pattern FIRST_GRPC_PORT = Pattern.compile("grpc: 127.0.0.1:(\\d{1,5})");

  private static final Pattern PORT_PLACEHOLDER = Pattern.compile("<port (\\d{1,5})>");
  private static final String HEADER = "# brokerctl dev wrote this file";
  private static final String CONFIG_DRAFT = "broker.yaml.new";

  /**
   * The memory size per node. It is the supported minimum, because three nodes share the machine.
   */
  private static final String MEMORY = "768MiB";

  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(3);
  private static final Duration EXEC_PAUSE = Duration.ofMillis(20);
  private static final int EXEC_TRIES = 10;
  private static final int SHOWN_LOG_LINES = 25;

  static List<LocalNode> allIn(Path cluster, int portOffset) {
    return Stream.of(1, 2, 3).map(number -> new LocalNode(cluster, number, portOffset)).toList();
  }

  /** Returns the port offset with which the cluster was created, or empty for a new cluster. */
  static Optional<Integer> portOffsetIn(Path cluster) throws IOException {
    for (LocalNode node : allIn(cluster, 0)) {
      Matcher port =
          FIRST_GRPC_PORT.matcher(node.isConfigured() ? Files.readString(node.config()) : "");
      if (port.find()) {
        return Optional.of(Integer.parseInt(port.group(1)) - (GRPC + 1));
      }
    }
    return Optional.empty();
  }

  String id() {
    return "n" + number;
  }

  String grpc() {
    return address(GRPC);
  }

  String http() {
    return address(HTTP);
  }

  private String address(int base) {
    return "127.0.0.1:" + port(base);
  }

  private int port(int base) {
    return base + number + portOffset;
  }

  Path directory() {
    return cluster.resolve(id());
  }

  Path config() {
    return directory().resolve("broker.yaml");
  }

  Path log() {
    return directory().resolve("broker.log");
  }

  private Path pidFile() {
    return directory().resolve("broker.pid");
  }

  /** Returns whether the node's configuration exists and was written by this program. */
  boolean isConfigured() {
    try {
      return Files.exists(config()) && Files.readString(config()).startsWith(HEADER);
    } catch (IOException e) {
      throw LocalCluster.failure("cannot read %s (%s)".formatted(config(), e));
    }
  }

  /**
   * Rejects an existing configuration if this program cannot use it, or if it points to data in
   * another directory. The latter happens when a cluster directory is moved or copied.
   */
  void requireUsable(String sections) throws IOException {
    if (!Files.exists(config())) {
      requireEmptyDirectory();
      return;
    }
    String text = Files.readString(config());
    for (String needed : List.of(HEADER, "dataDir: " + quoted(directory()), grpc(), http())) {
      if (!text.contains(needed)) {
        throw Failure.usage(
            "%s lacks \"%s\"; if it was moved, copied or edited, correct it, or choose another --dir"
                .formatted(config(), needed));
      }
    }
    if (!text.contains(withPorts(sections))) {
      throw Failure.usage(
          "--settings applies only to a new cluster; edit %s, or use 'dev down --delete'"
              .formatted(config()));
    }
  }

  /** Rejects a directory with unrelated files, which {@code dev down --delete} would delete. */
  private void requireEmptyDirectory() throws IOException {
    if (Files.isDirectory(directory())) {
      try (Stream<Path> files = Files.list(directory())) {
        if (files.anyMatch(file -> !file.endsWith(CONFIG_DRAFT))) {
          throw Failure.usage(
              directory()
                  + " contains files that brokerctl dev did not create; choose another --dir");
        }
      }
    }
  }

  /** Writes the configuration unless it exists, appending the given YAML sections. */
  void configure(int shards, String sections) throws IOException {
    if (Files.exists(config())) {
      return;
    }
    String text =
        """
        %s and does not change it again. Keep this line, the ports and dataDir.
        # To apply other edits, restart the node.
        cluster:
          name: %s%s
          members:
        %snode:
          id: %s
          dataDir: %s
        %s\
        """
            .formatted(
                HEADER,
                CLUSTER_NAME,
                shards == 1 ? "" : "\n  shards: " + shards,
                allIn(cluster, portOffset).stream()
                    .map(LocalNode::asMember)
                    .collect(Collectors.joining()),
                id(),
                quoted(directory()),
                withPorts(sections));
    Path draft = Files.createDirectories(directory()).resolve(CONFIG_DRAFT);
    Files.move(Files.writeString(draft, text), config(), StandardCopyOption.ATOMIC_MOVE);
  }

  private String withPorts(String sections) {
    return PORT_PLACEHOLDER
        .matcher(sections)
        .replaceAll(base -> Integer.toString(port(Integer.parseInt(base.group(1)))));
  }

  private String asMember() {
    return "    - {id: %s, grpc: %s, raft: %s, http: %s, gossip: %s}\n"
        .formatted(id(), grpc(), address(RAFT), http(), address(GOSSIP));
  }

  /** Returns a path as a YAML value. */
  static String quoted(Path path) {
    return "'" + path.toString().replace("'", "''") + "'";
  }

  /** Returns a port of this node that is already in use, if any. */
  Optional<Integer> takenPort() {
    return Stream.of(GRPC, RAFT, GOSSIP, HTTP)
        .map(this::port)
        .filter(LocalNode::isTaken)
        .findFirst();
  }

  private static boolean isTaken(int port) {
    // On macOS, binding would succeed even though another program listens on all addresses.
    try (Socket socket = new Socket()) {
      connect(socket, port);
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  private static void connect(Socket socket, int port) throws IOException {
    int millis = (int) PROBE_TIMEOUT.toMillis();
    socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), millis);
    socket.setSoTimeout(millis);
  }

  /** Starts a detached process that outlives this process and its terminal. */
  Process start(Path launcher, List<String> options) throws IOException {
    // Start a new log file, so that errors from earlier runs of the node are not reported.
    if (Files.exists(log())) {
      Files.move(log(), directory().resolve("broker.log.1"), StandardCopyOption.REPLACE_EXISTING);
    }
    List<String> command =
        new ArrayList<>(List.of("sh", "-c", "trap '' HUP INT; exec \"$@\"", "sh"));
    command.addAll(List.of(launcher.toString(), "--config", config().toString()));
    command.addAll(options);
    ProcessBuilder builder =
        new ProcessBuilder(command)
            .redirectInput(new File("/dev/null"))
            .redirectErrorStream(true)
            .redirectOutput(log().toFile());
    builder.environment().putIfAbsent("BROKER_MEMORY", MEMORY);
    Process process = builder.start();
    Files.writeString(pidFile(), process.pid() + "\n");
    return process;
  }

  /**
   * Returns the node's process, or empty if the process has exited. An unrelated process that
   * reuses the PID is ignored.
   */
  Optional<ProcessHandle> process() throws IOException {
    String pid;
    try {
      pid = Files.readString(pidFile()).strip();
    } catch (NoSuchFileException e) {
      String arguments = ".Main --config " + config();
      return ProcessHandle.allProcesses()
          .filter(process -> process.info().commandLine().orElse("").contains(arguments))
          .findFirst();
    }
    return pid.matches("[0-9]{1,18}")
        ? ProcessHandle.of(Long.parseLong(pid)).filter(this::runsThisNode)
        : Optional.empty();
  }

  private boolean runsThisNode(ProcessHandle process) {
    // Retry briefly, because process arguments are unavailable while the launcher execs Java, and
    // after the process exits.
    for (int i = 0; i < EXEC_TRIES; i++) {
      Optional<String> line = process.info().commandLine();
      if (line.isPresent() && line.get().contains(" ")) {
        return line.get().contains("--config " + config());
      }
      Uninterruptibles.sleepUninterruptibly(EXEC_PAUSE);
    }
    return false;
  }

  boolean isReady() {
    return whyNotReady().isEmpty();
  }

  /**
   * Returns the reasons from {@code /readyz}, which is also served without TLS, or empty if the
   * node is ready.
   */
  Optional<String> whyNotReady() {
    try (Socket socket = new Socket()) {
      connect(socket, port(HTTP));
      socket
          .getOutputStream()
          .write("GET /readyz HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.UTF_8));
      var response =
          new BufferedReader(
              new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
      for (String line = response.readLine(); line != null; line = response.readLine()) {
        if (line.startsWith("HTTP/1.1 200")) {
          return Optional.empty();
        }
        if (line.startsWith("{\"ready\"")) {
          return Optional.of(
              JsonParser.parseString(line)
                  .getAsJsonObject()
                  .getAsJsonArray("reasons")
                  .asList()
                  .stream()
                  .map(JsonElement::getAsString)
                  .collect(Collectors.joining("; ")));
        }
      }
      return Optional.of("/readyz gives no reason");
    } catch (IOException | JsonParseException e) {
      return Optional.of("/readyz does not respond");
    }
  }

  /** Returns the last lines of the node's log, each on a new line. */
  String endOfLog() throws IOException {
    List<String> lines =
        new String(Files.readAllBytes(log()), StandardCharsets.UTF_8).lines().toList();
    return lines.stream()
        .skip(Math.max(0, lines.size() - SHOWN_LOG_LINES))
        .map(line -> "\n  | " + line)
        .collect(Collectors.joining());
  }
}

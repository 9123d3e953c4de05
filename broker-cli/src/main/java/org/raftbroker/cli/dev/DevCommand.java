package org.raftbroker.cli.dev;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.StandardOutput;
import org.raftbroker.cli.framework.StartAtConverter;
import org.raftbroker.cli.framework.Terminal;
import org.raftbroker.cli.framework.TextTable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;
import picocli.CommandLine.ScopeType;

/** Runs a cluster on this machine. */
@Command(
    name = "dev",
    description = {
      "Runs a local three-node cluster for development.",
      "Node N uses these ports on 127.0.0.1: gRPC 909N, Raft 919N, gossip 929N, HTTP"
          + " 939N. Its configuration, log and data are in DIR/nN. For a single node, see"
          + " 'broker-server --dev'."
    })
public final class DevCommand {
  /** The path of the server launcher, set by the brokerctl launcher. */
  private static final String LAUNCHER_PROPERTY = "raftbroker.server";

  private static final String ALL_ACTIONS =
      "publish,subscribe,fetch,consume,reserve,broadcast,administer,backup";

  @ParentCommand CommandContext parent;

  @Option(
      names = "--dir",
      scope = ScopeType.INHERIT,
      paramLabel = "DIR",
      defaultValue = "data",
      description = "The cluster directory. Default: ./data.")
  Path directory;

  @Command(
      description = {
        "Starts any stopped nodes in the background and waits until all nodes are ready.",
        "Environment variables such as BROKER_RAFT_ELECTIONTIMEOUT override the"
            + " nodes' settings."
      })
  void up(
      @Option(
              names = "--secure",
              description =
                  "Create the cluster with TLS on every port and a full-access API"
                      + " key in DIR/admin.token.")
          boolean secure,
      @Option(
              names = "--port-offset",
              paramLabel = "N",
              description = "Create the cluster with N added to every port, such as 1000.")
          @Nullable Integer portOffset,
      @Option(
              names = "--settings",
              paramLabel = "FILE",
              description =
                  "Create the cluster with these additional YAML settings. <port P> stands for P plus the node's number and the port offset.")
          @Nullable Path settings,
      @Option(
              names = "--recover-from-archive",
              description = "Same as 'broker-server --recover-from-archive'.")
          boolean recover,
      @Option(
              names = "--restore",
              paramLabel = "TARGET",
              description = "Create the cluster from the backups in this directory or bucket.")
          @Nullable String backups,
      @Option(
              names = "--until",
              paramLabel = "TIME",
              description =
                  "With --restore: the point in time to restore, as "
                      + StartAtConverter.TIMES
                      + ". Default: the latest.")
          @Nullable String until)
      throws InterruptedException {
    try {
      Path launcher = launcher();
      LocalCluster cluster = new LocalCluster(directory, portOffset);
      DevRestore restore = DevRestore.of(cluster, backups, until);
      configure(
          cluster,
          secure,
          restore.shards(),
          restore.section() + (settings == null ? "" : read(settings)));
      List<LocalNode> started =
          cluster.start(
              launcher,
              recover ? List.of("--recover-from-archive") : List.of(),
              restore.time(),
              new StartupProgress(parent.terminal::note));
      parent.terminal.note(
          started.isEmpty()
              ? "the cluster is already running"
              : started.stream()
                  .map(LocalNode::id)
                  .collect(Collectors.joining(", ", "started ", "")));
      if (cluster.isSecured() && !Files.exists(cluster.adminToken())) {
        createAdminKey(cluster);
      }
      var _ = printNodes(cluster);
      String login =
          " --tls-ca %s --token-file %s"
              .formatted(directory.resolve("certs/ca.crt"), directory.resolve("admin.token"));
      LocalNode first = cluster.nodes().get(0);
      Path program = launcher.resolveSibling("brokerctl");
      Path here = Path.of("").toAbsolutePath();
      parent.terminal.note(
          "try: %s%s%s publish orders hello"
              .formatted(
                  program.startsWith(here) ? here.relativize(program) : program,
                  first.portOffset() == 0 ? "" : " --server " + first.grpc(),
                  cluster.isSecured() ? login : ""));
    } catch (IOException e) {
      throw failure(e);
    }
  }

  private static String read(Path settings) {
    try {
      return Files.readString(settings);
    } catch (IOException e) {
      throw Failure.usage("cannot read --settings %s (%s)".formatted(settings, e));
    }
  }

  private static Path launcher() {
    String launcher = System.getProperty(LAUNCHER_PROPERTY, "");
    if (launcher.isEmpty() || !Files.isExecutable(Path.of(launcher))) {
      throw LocalCluster.failure(
          "broker-server was not found next to brokerctl; use bin/brokerctl from a release");
    }
    return Path.of(launcher);
  }

  private void configure(LocalCluster cluster, boolean secure, int shards, String sections)
      throws IOException, InterruptedException {
    if (secure && cluster.exists() && !cluster.isSecured()) {
      throw Failure.usage(
          directory + " contains an unsecured cluster; delete it with 'dev down --delete'");
    }
    for (LocalNode node : cluster.nodes()) {
      node.requireUsable(sections);
    }
    if (secure || cluster.isSecured()) { // renews the certificates of an existing cluster
      cluster.secure();
      List<String> certs = new ArrayList<>(List.of("certs", cluster.certificates().toString()));
      certs.add("--cluster=" + LocalNode.CLUSTER_NAME);
      cluster.nodes().forEach(node -> certs.add("--node=" + node.id()));
      var _ = run(certs);
    }
    cluster.configure(shards, sections);
  }

  private void createAdminKey(LocalCluster cluster) throws IOException {
    LocalNode node = cluster.nodes().get(0);
    // Create the API key under a new name each time, because the secret of an existing key cannot
    // be retrieved.
    String name = "admin-" + System.currentTimeMillis() / 1_000;
    String key = runAt(cluster, node, "keys", "create", name);
    var _ = runAt(cluster, node, "permissions", "grant", "key:" + name, ALL_ACTIONS, ">");
    var ownerOnly =
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));
    Files.writeString(Files.createFile(cluster.adminToken(), ownerOnly), key);
  }

  @Command(
      description = {
        "Shows each node's process and addresses, and each shard's leader.",
        "Exits with 0 if all nodes are running, 1 if only some are, and 3 if none are."
      })
  int status() {
    try {
      LocalCluster cluster = new LocalCluster(directory);
      List<LocalNode> running = printNodes(cluster);
      Optional<LocalNode> ready = running.stream().filter(LocalNode::isReady).findFirst();
      if (ready.isPresent() && !parent.json()) {
        parent.terminal.out().print("\n" + runAt(cluster, ready.get(), "cluster"));
      }
      if (running.isEmpty()) {
        return ExitCode.UNAVAILABLE;
      }
      return running.equals(cluster.nodes()) ? ExitCode.OK : ExitCode.REJECTED;
    } catch (IOException e) {
      throw failure(e);
    }
  }

  /** Prints all nodes, and returns those that are running. */
  private List<LocalNode> printNodes(LocalCluster cluster) throws IOException {
    TextTable table = new TextTable("NODE,STATE,PID,GRPC,CONSOLE,LOG");
    List<LocalNode> running = new ArrayList<>();
    for (LocalNode node : cluster.nodes()) {
      Optional<Long> pid = node.process().map(ProcessHandle::pid);
      pid.ifPresent(any -> running.add(node));
      String state = pid.isEmpty() ? "stopped" : node.isReady() ? "ready" : "not ready";
      String console = (cluster.isSecured() ? "https://" : "http://") + node.http() + "/";
      Path log = directory.resolve(node.cluster().relativize(node.log()));
      table.row(node.id(), state, pid.map(String::valueOf).orElse("-"), node.grpc(), console, log);
      if (parent.json()) {
        parent.terminal.line(
            Json.line(
                Json.object(
                    "id",
                    node.id(),
                    "state",
                    state,
                    "pid",
                    pid.orElse(null),
                    "grpc",
                    node.grpc())));
      }
    }
    if (!parent.json()) {
      table.take().forEach(parent.terminal::line);
    }
    parent.terminal.flush();
    return running;
  }

  @Command(description = "Stops the nodes and keeps their data.")
  void down(@Option(names = "--delete", description = "Also delete the data.") boolean delete)
      throws InterruptedException {
    try {
      LocalCluster cluster = new LocalCluster(directory);
      cluster.stop(parent.terminal::note);
      if (delete && (cluster.exists() || cluster.isSecured())) {
        cluster.delete();
        parent.terminal.note("deleted the cluster in " + directory);
      }
    } catch (IOException e) {
      throw failure(e);
    }
  }

  /**
   * Runs another command against a node, using that node's certificate if the cluster is secured.
   */
  private String runAt(LocalCluster cluster, LocalNode node, String... command) {
    List<String> arguments = new ArrayList<>(List.of(command));
    arguments.add("--server=" + node.grpc());
    if (cluster.isSecured()) {
      Path own = cluster.certificatesOf(node);
      arguments.add("--tls-ca=" + own.resolve("ca.crt"));
      arguments.add("--tls-cert=" + own.resolve("tls.crt"));
      arguments.add("--tls-key=" + own.resolve("tls.key"));
    }
    return run(arguments);
  }

  /** Runs another command of this program, and returns its output. */
  private String run(List<String> arguments) {
    ByteArrayOutputStream output = new ByteArrayOutputStream();
    Terminal terminal =
        new Terminal(
            InputStream.nullInputStream(),
            new StandardOutput(output),
            parent.terminal.err(),
            false);
    if (parent.runNested(terminal, arguments.toArray(String[]::new)) != ExitCode.OK) {
      throw LocalCluster.failure("'brokerctl " + arguments.get(0) + "' failed, as shown above");
    }
    return output.toString(StandardCharsets.UTF_8);
  }

  private Failure failure(IOException cause) {
    return LocalCluster.failure(
        "cannot access a file (%s); --dir %s must be a writable directory"
            .formatted(cause, directory));
  }
}

package org.raftbroker.server;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.config.ConfigException;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.config.ShutdownConfig;
import org.raftbroker.server.logging.StandardError;
import org.raftbroker.server.restore.ClusterRecovery;
import org.raftbroker.server.restore.RecoveryPlans;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;
import picocli.CommandLine.UnmatchedArgumentException;

/** The entry point of the server process. */
@Command(
    name = "broker-server",
    description = "Runs one RaftBroker node until it is stopped (SIGTERM or Ctrl-C).",
    customSynopsis = {
      "broker-server --config=FILE [--show-config] [--recover-from-archive] [--dry-run]",
      "       broker-server --config=FILE --force-new-cluster [--yes]",
      "       broker-server --dev [OPTIONS]"
    },
    mixinStandardHelpOptions = true,
    versionProvider = Main.Version.class,
    sortOptions = false,
    footer = {
      "",
      "Every configuration key can be set with an environment variable: BROKER_"
          + " followed by the key's path in upper case, such as BROKER_NODE_DATADIR."
          + " BROKER_LOG_LEVEL and BROKER_LOG_FORMAT=json configure logging. BROKER_MEMORY,"
          + " such as 2GiB, sets how much memory the node may use.",
      "",
      "Exit codes: 0 stopped on request, 1 failed to start or stop, 2 invalid options or settings."
    })
public final class Main implements Callable<Integer> {
  private static final Logger log = LoggerFactory.getLogger(Main.class);

  private static final int EXIT_FAILED = 1;
  private static final int EXIT_USAGE = 2;

  /**
   * How long the process may outlast the shutdown timeouts before it is killed. Killing it is safe
   * because acknowledged messages are already on disk.
   */
  private static final long STOP_GRACE_SECONDS = 10;

  /** How often a development node reports why it is not ready. */
  private static final Duration READY_TIMEOUT = Duration.ofSeconds(10);

  @Option(
      names = "--config",
      paramLabel = "FILE",
      description = "The node's YAML configuration file.")
  private @Nullable Path configFile;

  @Option(
      names = "--show-config",
      description = "Validate the configuration, print every setting and its source, and exit.")
  private boolean showConfig;

  @Option(
      names = "--recover-from-archive",
      description =
          "Use Cassandra and PostgreSQL as a recovery source. Equivalent to the"
              + " restore.fromDatabases setting.")
  private boolean recoverFromArchive;

  @Option(
      names = "--force-new-cluster",
      description =
          "After a shard has lost its quorum: print the recovery plan for the surviving nodes, and exit. All other survivors must be running.")
  private boolean forceNewCluster;

  @Option(
      names = "--yes",
      description = "Accept the plan. Each survivor applies it at its next start.")
  private boolean yes;

  @Option(
      names = "--dry-run",
      description = "Print what empty nodes would restore with this configuration, and exit.")
  private boolean dryRun;

  @ArgGroup(exclusive = false, heading = "%nFor development:%n")
  private @Nullable DevNode dev;

  @Spec private CommandSpec spec;

  /** Completes with the node once it can safely be stopped, or with null if no node was created. */
  private final CompletableFuture<@Nullable BrokerNode> started = new CompletableFuture<>();

  private volatile Duration stopTimeout = ShutdownConfig.DEFAULT.timeout();
  private volatile int codeAfterStop;

  private final StandardError standardError;

  private Main(StandardError standardError) {
    this.standardError = standardError;
  }

  public static void main(String[] args) {
    // Libraries format numbers that they parse again, which fails with non-ASCII digits.
    Locale.setDefault(Locale.ROOT);

    if (Runtime.getRuntime().availableProcessors() <= 2) {
      // Ratis passes every append of every shard through this pool, which would have only one
      // thread. The property is read once, before the pool's first use.
      System.setProperty("java.util.concurrent.ForkJoinPool.common.parallelism", "2");
    }
    // Redirect java.util.logging, which gRPC and the JDK use, to SLF4J. Events logged before this
    // point go to standard error unformatted.
    SLF4JBridgeHandler.removeHandlersForRootLogger();
    SLF4JBridgeHandler.install();
    int code = commandLine(StandardError.install()).execute(args);
    if (code != 0) {
      System.exit(code);
    }
  }

  static CommandLine commandLine(StandardError standardError) {
    return new CommandLine(new Main(standardError))
        .setParameterExceptionHandler((e, args) -> rejected(e));
  }

  /** Reports unknown options first, because they are often misspellings of required options. */
  private static int rejected(ParameterException problem) {
    CommandLine command = problem.getCommandLine();
    List<String> unknown = command.getUnmatchedArguments();
    ParameterException shown =
        unknown.isEmpty() ? problem : new UnmatchedArgumentException(command, unknown);
    command.getErr().println(shown.getMessage());
    UnmatchedArgumentException.printSuggestions(shown, command.getErr());
    command.getErr().println("try 'broker-server --help'");
    return EXIT_USAGE;
  }

  @Override
  public Integer call() throws InterruptedException {
    if ((configFile == null) == (dev == null)) {
      throw new ParameterException(
          spec.commandLine(),
          "Specify either --config=FILE, or --dev to run a single node without a"
              + " configuration file");
    }
    if (forceNewCluster ? dev != null : yes) {
      throw new ParameterException(
          spec.commandLine(), "--yes requires --force-new-cluster, which requires --config=FILE");
    }
    if (dryRun && (yes || dev != null)) {
      throw new ParameterException(
          spec.commandLine(), "--dry-run cannot be used with --yes or --dev");
    }
    // Register the hook first, so that Ctrl-C always deletes the temporary data.
    Runtime.getRuntime().addShutdownHook(new Thread(this::stop, "stop"));
    try {
      return run();
    } finally {
      started.complete(null);
    }
  }

  private int run() throws InterruptedException {
    NodeConfig config;
    try {
      Path file = dev == null ? requireNonNull(configFile) : dev.prepare();
      Map<String, String> environment = new HashMap<>(System.getenv());
      if (recoverFromArchive) {
        environment.put("BROKER_RESTORE_FROMDATABASES", "true");
      }
      config = NodeConfig.load(file, environment);
      if (showConfig) {
        NodeConfig.settings(file, environment).forEach(System.out::println);
        return cleanUp(0);
      }
    } catch (ConfigException e) {
      System.err.println(e.getMessage());
      return cleanUp(EXIT_USAGE);
    } catch (IOException e) {
      System.err.println("cannot write the data (" + e + "); specify a directory with --data-dir");
      return cleanUp(EXIT_FAILED);
    }
    if (forceNewCluster || dryRun) {
      return planRecovery(config);
    }
    config.warnings().forEach(warning -> log.atWarn().log(warning));
    stopTimeout = config.shutdown().timeout();
    BrokerNode node = start(config);
    if (dev != null) {
      awaitReady(node);
      System.out.println(dev.welcome(config));
    }
    started.complete(node);
    String why = node.tooOld().join(); // usually, the shutdown hook ends the process first
    log.atError().log("cannot continue: {}", why);
    codeAfterStop = EXIT_FAILED;
    return EXIT_FAILED;
  }

  private int planRecovery(NodeConfig config) {
    try (Scheduler scheduler = SystemScheduler.create("planning", 1);
        SharedStorage storage =
            config.archive().enabled()
                ? new SharedStorage(
                    config, new CurrentMap(ControlPlane.firstMap(config)), scheduler)
                : null) {
      ForceNewCluster force = new ForceNewCluster(config);
      ClusterRecovery recovery = force.recovery(storage == null ? null : storage.databases());
      if (forceNewCluster) {
        force.run(recovery, yes, System.out);
      } else {
        System.out.print(RecoveryPlans.describe(recovery.planForEmptyNodes()));
      }
      return 0;
    } catch (IOException | ArchiveException e) {
      System.err.println("cannot plan the recovery: " + e.getMessage());
      return EXIT_FAILED;
    }
  }

  private void awaitReady(BrokerNode node) throws InterruptedException {
    for (NodeHealth now = node.readiness().expedite(READY_TIMEOUT);
        !now.isReady();
        now = node.readiness().expedite(READY_TIMEOUT)) {
      // Do not allow shutdown before this point, because Ratis logs errors if it is closed while
      // adding a group.
      started.complete(node);
      System.err.println("not ready yet: " + String.join("; ", now.publicMessages()));
    }
  }

  private BrokerNode start(NodeConfig config) {
    try {
      BrokerNode node = new BrokerNode(config, Version.text(), standardError::dropped);
      node.start();
      return node;
    } catch (IOException | RuntimeException | Error e) {
      log.atError()
          .setCause(e instanceof IOException ? null : e)
          .log("cannot start: {}", e.getMessage());
      if (dev != null && Throwables.getCausalChain(e).toString().contains(" in use")) {
        System.err.println(
            "To run a second node, use a different --port, --http-port and --data-dir.");
      }
      // Halt the JVM, because threads of already started components would keep the process alive.
      halt(cleanUp(EXIT_FAILED));
      throw new AssertionError("the process has exited", e);
    }
  }

  /** Deletes temporary data, and returns the exit code. */
  private int cleanUp(int code) {
    try {
      if (dev != null) {
        dev.cleanUp();
      }
      return code;
    } catch (IOException e) {
      log.atError().log("cannot delete the temporary data: {}", e.toString());
      return EXIT_FAILED;
    }
  }

  private void stop() {
    if (dev == null && !started.isDone()) {
      return; // do not wait: log replay can be slow, and is safe to interrupt
    }
    DaemonThreads.start(
        "stop-watchdog",
        () -> {
          try {
            TimeUnit.SECONDS.sleep(stopTimeout.toSeconds() + STOP_GRACE_SECONDS);
            log.atError().log("shutdown timed out; killing the process");
            halt(EXIT_FAILED);
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
        });
    BrokerNode node = started.join();
    if (node == null) {
      return;
    }
    int code = EXIT_FAILED;
    try {
      node.stop();
      code = codeAfterStop;
    } catch (IOException | RuntimeException e) {
      log.atError().setCause(e).log("the node did not stop cleanly");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    // Halt with an explicit exit code. Otherwise the JVM would exit with 128 plus the signal
    // number, even after a clean shutdown.
    halt(cleanUp(code));
  }

  private void halt(int code) {
    standardError.drain();
    Runtime.getRuntime().halt(code);
  }

  /** The version that the build wrote into the jar. */
  static final class Version implements IVersionProvider {
    static String text() {
      @Nullable String version = Main.class.getPackage().getImplementationVersion();
      return version == null ? "unpackaged" : version;
    }

    @Override
    public String[] getVersion() {
      return new String[] {"broker-server " + text()};
    }
  }
}

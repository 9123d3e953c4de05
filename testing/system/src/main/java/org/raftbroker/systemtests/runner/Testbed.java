package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Subjects;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.systemtests.LoopDisk;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClientAccess;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.EnvoyProcess;
import org.raftbroker.systemtests.cluster.Firewall;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.disk.ForgetfulDisk;

/**
 * Everything that runs for one cluster: databases, brokers, proxies and workloads. One thread
 * starts it; {@link Step.Lane} says which threads may use it afterwards. It also closes when the
 * JVM exits.
 */
final class Testbed implements AutoCloseable {
  private static final Duration CATCH_UP = Duration.ofSeconds(30);
  private static final Duration EVICTION_TIMEOUT = Duration.ofMinutes(15);

  final Plan plan;
  final Report report;
  final Path directory;

  private final Deque<AutoCloseable> resources = new ConcurrentLinkedDeque<>();
  private final List<Workload> workloads = new ArrayList<>();
  private final List<NodeClient> nodeClients = new ArrayList<>();
  private final List<EnvoyProcess> sidecars = new ArrayList<>();
  private final Optional<LeakCheck> leaks;
  private @Nullable Databases databases;
  private @Nullable Brokers brokers;
  private @Nullable Brokerctl brokerctl;
  private @Nullable ClientAccess access;
  private @Nullable BrokerClient client;

  Testbed(Plan plan, Report report, Path directory) {
    this.plan = plan;
    this.report = report;
    this.directory = directory;
    this.leaks = Optional.ofNullable(plan.leakChart).map(chart -> new LeakCheck(chart, report));
  }

  /**
   * Builds or downloads the tools that the plan needs, and returns the missing prerequisite, if
   * any.
   */
  static Optional<String> missingPrerequisite(Plan plan) {
    if (plan.leakChart != null && !LoopDisk.isAvailable()) {
      return Optional.of("root and loop devices");
    }
    if (plan.security == Plan.Security.ENVOY && EnvoyProcess.program().isEmpty()) {
      return Optional.of("Envoy");
    }
    if (plan.faults.contains(Fault.PARTITION) && !Firewall.isAvailable()) {
      return Optional.of("root, nftables and Linux 5.12 or later");
    }
    return plan.cutsPower() ? ForgetfulDisk.prepare() : Optional.empty();
  }

  static Path createDirectory() throws IOException {
    // Make the directory accessible to other users, because PostgreSQL runs as a different user if
    // the tests run as root.
    return Files.createTempDirectory(
        "raftbroker-run",
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwxr-xr-x")));
  }

  /** Starts everything, and returns when the cluster is healthy and the workloads are running. */
  void start(Random random) throws Exception {
    Runtime.getRuntime().addShutdownHook(new Thread(this::close, "close-testbed"));
    if (leaks.isPresent()) {
      leaks.get().requireWritableChart();
    }
    Files.createDirectories(logs());
    if (plan.storage == Plan.Storage.DATABASES) {
      databases = new Databases(this);
      report.print("the databases are ready");
    }
    Optional<Path> certificates =
        Optional.of(directory.resolve("certs")).filter(path -> plan.security != Plan.Security.NONE);
    if (certificates.isPresent()) {
      Brokerctl.createCertificates(certificates.get());
    }
    NodeSettings settings =
        new NodeSettings(plan, databases == null ? "" : databases.settings(), certificates);
    brokers = new Brokers(this, settings, new Random(random.nextLong()));
    List<String> addresses =
        brokers.all().stream()
            .map(n -> "127.0.0.1:" + cluster().node(n).place().grpcPort())
            .toList();
    brokerctl = new Brokerctl(addresses, certificates);
    brokerctl.awaitHealthy();
    if (certificates.isPresent()) {
      brokerctl.authorizeClient();
    }
    access =
        new ClientAccess(
            plan.security == Plan.Security.ENVOY
                ? startSidecars(certificates.orElseThrow())
                : addresses,
            certificates.map(Brokerctl::clientCertificates).orElse(null));
    client = own(access.connect());
    for (int n : brokers.all()) {
      // Prefer the cluster's own clients, which reconnect as soon as a node has restarted.
      nodeClients.add(certificates.isEmpty() ? cluster().client(n) : own(access.connectTo(n)));
    }
    report.print("the cluster is ready");
    for (Workload.Kind kind : new TreeSet<>(plan.workloads)) {
      kind.start(this, random.nextLong()).ifPresent(workload -> workloads.add(own(workload)));
    }
  }

  private List<String> startSidecars(Path certificates) {
    Path program = EnvoyProcess.program().orElseThrow();
    List<String> addresses = new ArrayList<>();
    for (int n : brokers().all()) {
      var changes = EnvoyProcess.securedBy(Brokerctl.proxyCertificates(certificates));
      String name = "envoy-" + n;
      EnvoyProcess envoy =
          own(
              EnvoyProcess.start(
                  program,
                  "sidecar.yaml",
                  cluster(),
                  n,
                  changes,
                  directory.resolve(name),
                  logs().resolve(name + ".log")));
      sidecars.add(envoy);
      addresses.add("127.0.0.1:" + envoy.port());
    }
    return addresses;
  }

  /** Waits until the sidecars, if any, have noticed that all nodes are ready. */
  void awaitSidecars() {
    sidecars.forEach(envoy -> Wait.until("Envoy reaches all nodes", envoy::takesClients));
  }

  /**
   * Registers a resource to be closed with the testbed, before all resources that were registered
   * earlier.
   */
  <T extends AutoCloseable> T own(T resource) {
    resources.push(resource);
    return resource;
  }

  /** Makes the testbed keep only its logs. Must precede {@link #start}. */
  void deleteDataOnClose() {
    this.<AutoCloseable>own(this::deleteData);
  }

  private void deleteData() throws IOException {
    try (Stream<Path> entries = Files.list(directory)) {
      entries
          .filter(path -> Files.isDirectory(path) && !path.equals(logs()))
          .forEach(DirectoryTree::delete);
    }
  }

  Path logs() {
    return directory.resolve("logs");
  }

  Brokers brokers() {
    return Objects.requireNonNull(brokers);
  }

  LocalCluster cluster() {
    return brokers().cluster();
  }

  Databases databases() {
    return Objects.requireNonNull(databases);
  }

  Brokerctl brokerctl() {
    return Objects.requireNonNull(brokerctl);
  }

  ClientAccess access() {
    return Objects.requireNonNull(access);
  }

  /** Returns the Java client that all workloads share. */
  BrokerClient client() {
    return Objects.requireNonNull(client);
  }

  /** Returns an application's plain gRPC client for each initial node. */
  List<NodeClient> nodeClients() {
    return List.copyOf(nodeClients);
  }

  List<Workload> workloads() {
    return List.copyOf(workloads);
  }

  <T> List<T> workloads(Class<T> type) {
    return workloads.stream().filter(type::isInstance).map(type::cast).toList();
  }

  Optional<LeakCheck> leaks() {
    return leaks;
  }

  /** Waits until all subjects with the prefix have been evicted from local storage. */
  void awaitEvicted(String prefix) {
    // One pass, because polling the whole list would take the CPU from the eviction.
    Subjects subjects = client().subjects();
    subjects
        .list(prefix)
        .filter(listed -> listed.getStoredMessages() > 0)
        .map(SubjectDescription::getSubject)
        .forEach(name ->
            Wait.until(
                "the local copies of " + name + " are evicted",
                EVICTION_TIMEOUT,
                () -> subjects.describe(name).join().getStoredMessages() == 0));
  }

  /** Starts a node that is down, and waits until it is ready. */
  void restart(int n) {
    BrokerProcess node = cluster().node(n);
    node.start();
    try {
      node.awaitReady(CATCH_UP);
    } catch (IllegalStateException late) {
      // Pause the load, because an unthrottled publisher can starve a recovering node of CPU.
      report.print(node.id() + " is not ready yet; pausing jobs: " + node.readiness().strip());
      workloads(RetentionWorkload.class).forEach(jobs -> jobs.setPaused(true));
      node.awaitReady(Wait.WAIT_LIMIT);
      workloads(RetentionWorkload.class).forEach(jobs -> jobs.setPaused(false));
    }
    cluster().client(n).reconnectNow();
    nodeClients.forEach(NodeClient::reconnectNow);
  }

  @Override
  public synchronized void close() {
    for (AutoCloseable resource = resources.poll(); resource != null; resource = resources.poll()) {
      try {
        resource.close();
      } catch (Exception e) {
        report.print("cleanup: " + e); // the remaining resources must still be closed
      }
    }
  }
}

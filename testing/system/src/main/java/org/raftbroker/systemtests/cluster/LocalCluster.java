package org.raftbroker.systemtests.cluster;

import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.ShardPlacement;

/**
 * A cluster of real processes on this machine, with fault injection. Nodes are numbered from 1. Not
 * thread-safe. All processes are killed when the cluster is closed, or when this JVM exits.
 */
public final class LocalCluster implements AutoCloseable {
  /** How long a node may take to become ready after its start, on a busy machine. */
  public static final Duration START_TIMEOUT = Duration.ofMinutes(2);

  private static final Duration DESCRIBE_DEADLINE = Duration.ofSeconds(2);
  private static final Duration POLL = Duration.ofMillis(50);

  private final ClusterSpec spec;
  private final List<PortBlock> ports; // empty if the addresses are custom
  private final Path directory;
  private final Path logs;
  private final List<NodePlace> firstPlaces;
  private final List<BrokerProcess> processes = new ArrayList<>();
  private final List<NodeClient> clients = new ArrayList<>();
  private final Thread endWithThisJvm;

  private LocalCluster(
      ClusterSpec spec,
      List<PortBlock> ports,
      List<NodePlace> places,
      Path dir,
      Path logs,
      IntFunction<String> settings) {
    this.spec = spec;
    this.ports = ports;
    this.directory = dir;
    this.logs = logs;
    this.firstPlaces = List.copyOf(places);
    try {
      Files.createDirectories(dir);
      Files.createDirectories(logs);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    for (int n = 1; n <= places.size(); n++) {
      NodePlace place = places.get(n - 1);
      Path config = dir.resolve(place.id() + ".yaml");
      NodeConfig.write(config, place, places, spec, settings.apply(n));
      processes.add(new BrokerProcess(place, config, emptyLog(logs, place)));
      clients.add(new NodeClient(place));
    }
    endWithThisJvm = new Thread(() -> processes.forEach(BrokerProcess::kill));
    Runtime.getRuntime().addShutdownHook(endWithThisJvm);
  }

  private static Path emptyLog(Path logs, NodePlace place) {
    Path log = logs.resolve(place.id() + ".log");
    try {
      Files.deleteIfExists(log); // the log is append-only, so delete old output
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return log;
  }

  /**
   * Starts nodes on the loopback interface and waits until all are ready.
   *
   * @param directory the directory for configuration and data
   * @param logs the log directory, with one file per node
   */
  public static LocalCluster start(ClusterSpec spec, Path directory, Path logs) {
    return start(spec, directory, logs, UnaryOperator.identity());
  }

  /**
   * Starts nodes on the loopback interface and waits until all are ready.
   *
   * @param elsewhere customizes each node's default {@code NodePlace}
   */
  public static LocalCluster start(
      ClusterSpec spec, Path directory, Path logs, UnaryOperator<NodePlace> elsewhere) {
    return startBuild(ServerProgram.launcher(), spec, directory, logs, elsewhere, n -> "");
  }

  /**
   * Starts nodes on the loopback interface and waits until all are ready.
   *
   * @param settings additional configuration sections for each node number, appended to the
   *     settings in {@code spec}
   */
  public static LocalCluster startEach(
      ClusterSpec spec, Path directory, Path logs, IntFunction<String> settings) {
    return startEach(spec, directory, logs, UnaryOperator.identity(), settings);
  }

  /**
   * Like {@link #startEach(ClusterSpec, Path, Path, IntFunction)}, but also customizes each {@code
   * NodePlace}.
   */
  public static LocalCluster startEach(
      ClusterSpec spec,
      Path directory,
      Path logs,
      UnaryOperator<NodePlace> change,
      IntFunction<String> settings) {
    return startBuild(ServerProgram.launcher(), spec, directory, logs, change, settings);
  }

  /** Starts nodes of another build on the loopback interface and waits until all are ready. */
  public static LocalCluster startBuild(
      Path launcher, ClusterSpec spec, Path directory, Path logs) {
    return startBuild(launcher, spec, directory, logs, UnaryOperator.identity(), n -> "");
  }

  /**
   * Starts nodes of the given build, with a customized {@code NodePlace} and settings for each
   * node.
   */
  public static LocalCluster startBuild(
      Path launcher,
      ClusterSpec spec,
      Path directory,
      Path logs,
      UnaryOperator<NodePlace> change,
      IntFunction<String> settings) {
    List<PortBlock> ports = new ArrayList<>();
    LocalCluster cluster =
        new LocalCluster(
            spec,
            ports,
            localPlaces(spec, ports, directory).stream().map(change).toList(),
            directory,
            logs,
            n -> spec.settings() + settings.apply(n));
    cluster.processes.forEach(node -> node.install(launcher));
    return started(cluster);
  }

  private static List<NodePlace> localPlaces(
      ClusterSpec spec, List<PortBlock> ports, Path directory) {
    return IntStream.rangeClosed(1, spec.nodes())
        .mapToObj(n -> NodePlace.local(n, ports, directory))
        .toList();
  }

  /** Starts nodes with the given addresses and directories, and waits until all are ready. */
  public static LocalCluster startAt(
      List<NodePlace> places, ClusterSpec spec, Path directory, Path logs) {
    return started(
        new LocalCluster(spec, List.of(), places, directory, logs, n -> spec.settings()));
  }

  private static LocalCluster started(LocalCluster cluster) {
    try {
      cluster.processes.forEach(BrokerProcess::start);
      cluster.awaitAllReplicas();
      return cluster;
    } catch (RuntimeException | Error e) {
      e.addSuppressed(new NodeLogs(cluster.lastLogLines()));
      cluster.close();
      throw e;
    }
  }

  /** Returns the number of nodes, including stopped nodes. */
  public int size() {
    return processes.size();
  }

  /**
   * Starts one more node on the loopback interface, and waits until it is ready. The configuration
   * of the other nodes does not mention it.
   *
   * @return the new node's number
   */
  public int add() {
    return add(UnaryOperator.identity(), "");
  }

  /**
   * Like {@link #add()}, with a customized {@code NodePlace} and additional configuration sections.
   */
  public int add(UnaryOperator<NodePlace> change, String settings) {
    int n = size() + 1;
    if (ports.isEmpty()) {
      throw new IllegalStateException("cannot add nodes to a cluster with custom addresses");
    }
    NodePlace place = change.apply(NodePlace.local(n, ports, directory));
    Path config = directory.resolve(place.id() + ".yaml");
    NodeConfig.write(config, place, firstPlaces, spec, spec.settings() + settings);
    processes.add(new BrokerProcess(place, config, emptyLog(logs, place)));
    clients.add(new NodeClient(place));
    restart(n);
    return n;
  }

  /** Replaces a node's additional configuration sections, effective at its next start. */
  public void configure(int n, String settings) {
    NodeConfig.write(
        node(n).configFile(), node(n).place(), firstPlaces, spec, spec.settings() + settings);
  }

  /** Kills the last node, which should no longer be a member, and removes it from this object. */
  public void dropLast() {
    int last = size();
    node(last).kill();
    client(last).close();
    processes.remove(last - 1);
    clients.remove(last - 1);
  }

  /** Kills a node, and restarts it with an empty disk. */
  public void replaceDisk(int n) {
    node(n).kill();
    DirectoryTree.delete(node(n).place().dataDirectory());
    restart(n);
  }

  public ClusterDescription describeCluster(int n) {
    return client(n)
        .admin(DESCRIBE_DEADLINE)
        .describeCluster(DescribeClusterRequest.getDefaultInstance());
  }

  /**
   * Waits until the cluster map lists the versions that the nodes are running, and returns the
   * highest feature level that a member supports.
   */
  public int awaitSupportedLevel() {
    return Awaitility.await("the cluster map lists the running versions")
        .atMost(START_TIMEOUT)
        .pollInterval(POLL)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(() -> describeCluster(leaderOf(0)).getMembersList(), this::hasRunningVersions)
        .stream()
        .mapToInt(ClusterMember::getSupportedLevel)
        .max()
        .orElseThrow();
  }

  private boolean hasRunningVersions(List<ClusterMember> members) {
    return IntStream.rangeClosed(1, size())
        .mapToObj(this::describe)
        .collect(Collectors.toMap(NodeDescription::getNodeId, NodeDescription::getVersion))
        .equals(
            members.stream()
                .collect(Collectors.toMap(ClusterMember::getId, ClusterMember::getVersion)));
  }

  /**
   * Waits until the cluster map has the given number of active members, each shard has exactly its
   * assigned replicas, and the preferred leaders are elected.
   */
  public void awaitSpreadOver(int members) {
    Awaitility.await("all replicas match their placement on " + members + " members")
        .atMost(START_TIMEOUT)
        .pollInterval(POLL)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(() -> isSpreadOver(members));
  }

  private boolean isSpreadOver(int members) {
    ClusterDescription map = describeCluster(1);
    long active =
        map.getMembersList().stream()
            .filter(m -> m.getState() == ClusterMember.State.ACTIVE)
            .count();
    return map.getVersion() > 0
        && active == members
        && map.getMisplacedCount() == 0
        && map.getShardsList().stream().allMatch(this::matchesPlacement);
  }

  private boolean matchesPlacement(ShardPlacement shard) {
    Set<String> there = new HashSet<>();
    for (int n = 1; n <= size(); n++) {
      Optional<Replica> replica = replica(n, shard.getShard());
      if (replica.isPresent() && replica.get().getRole() != Replica.Role.LEARNER) {
        there.add(node(n).id());
      }
      boolean leads = replica.isPresent() && replica.get().getRole() == Replica.Role.LEADER;
      if (leads != node(n).id().equals(shard.getReplicas(0))) {
        return false;
      }
    }
    return there.equals(Set.copyOf(shard.getReplicasList()));
  }

  public int shards() {
    return spec.shards();
  }

  public BrokerProcess node(int n) {
    return processes.get(n - 1);
  }

  public NodeClient client(int n) {
    return clients.get(n - 1);
  }

  public List<NodeClient> clients() {
    return List.copyOf(clients);
  }

  /**
   * Creates another client for a node, with its own connection and a small flow control window. The
   * caller closes it.
   */
  public NodeClient clientWithSmallWindow(int n, int windowBytes) {
    return NodeClient.withSmallWindow(node(n).place(), windowBytes);
  }

  /** Creates a new client with its own connection to a node. The caller must close it. */
  public NodeClient newClient(int n) {
    return new NodeClient(node(n).place());
  }

  public NodeDescription describe(int n) {
    return client(n)
        .admin(DESCRIBE_DEADLINE)
        .describeNode(DescribeNodeRequest.getDefaultInstance());
  }

  /** Returns the replicas that a node reports; empty if the node does not respond. */
  public List<Replica> replicas(int n) {
    if (!node(n).isRunning()) {
      return List.of();
    }
    try {
      return describe(n).getReplicasList();
    } catch (StatusRuntimeException silent) {
      // The node may be starting. Reset the connection backoff, so that the next request is not
      // delayed.
      client(n).reconnectNow();
      return List.of();
    }
  }

  /** Returns a node's replica of a shard; empty if the node does not report such a replica. */
  public Optional<Replica> replica(int n, int shard) {
    return replicas(n).stream().filter(replica -> replica.getShard() == shard).findFirst();
  }

  /** Returns the node that leads a shard; waits until the shard has a leader. */
  public int leaderOf(int shard) {
    return Awaitility.await("shard " + shard + " has a leader")
        .atMost(START_TIMEOUT)
        .pollInterval(POLL)
        .until(() -> leaderNow(shard), OptionalInt::isPresent)
        .getAsInt();
  }

  /**
   * Returns the leader with the highest term: an old leader may not know yet that it was replaced.
   */
  public OptionalInt leaderNow(int shard) {
    int leader = 0;
    long term = -1;
    for (int n = 1; n <= size(); n++) {
      Optional<Replica> replica = replica(n, shard);
      if (replica.isPresent()
          && replica.get().getRole() == Replica.Role.LEADER
          && replica.get().getTerm() > term) {
        leader = n;
        term = replica.get().getTerm();
      }
    }
    return leader == 0 ? OptionalInt.empty() : OptionalInt.of(leader);
  }

  /** Kills the leader of a shard without warning, and returns its number. */
  public int killLeader(int shard) {
    int leader = leaderOf(shard);
    node(leader).kill();
    return leader;
  }

  /** Kills all nodes simultaneously, so that no node sees another node fail. */
  public void killAll() {
    // Pause all nodes first, so that none sends a packet between the first and the last kill.
    processes.stream().filter(BrokerProcess::isRunning).forEach(BrokerProcess::pause);
    processes.forEach(BrokerProcess::kill);
  }

  /** Starts a node that is down, and waits until it is ready. */
  public void restart(int n) {
    node(n).start();
    node(n).awaitReady(START_TIMEOUT);
    client(n).reconnectNow();
  }

  /** Restarts stopped nodes, resumes paused nodes, and waits until all replicas are ready. */
  public void restoreAllNodes() {
    for (BrokerProcess process : processes) {
      if (process.isRunning()) {
        process.resume();
      } else {
        process.start();
      }
    }
    awaitAllReplicas();
  }

  /** Waits until all nodes are ready and each shard's replicas agree on a leader. */
  public void awaitAllReplicas() {
    processes.forEach(process -> process.awaitReady(START_TIMEOUT));
    clients.forEach(NodeClient::reconnectNow);
    Awaitility.await("every shard has a leader that all its replicas know")
        .atMost(START_TIMEOUT)
        .pollInterval(POLL)
        .until(this::areLeadersAgreed);
  }

  /** Returns the number of shards, including those created by splits. */
  public int shardsNow() {
    return IntStream.rangeClosed(1, size())
        .flatMap(n -> replicas(n).stream().mapToInt(replica -> replica.getShard() + 1))
        .reduce(shards(), Math::max);
  }

  /** Queries each node once, because a single query that times out fails the whole check. */
  private boolean areLeadersAgreed() {
    List<Replica> all =
        IntStream.rangeClosed(1, size()).mapToObj(this::replicas).flatMap(List::stream).toList();
    int count = all.stream().mapToInt(r -> r.getShard() + 1).reduce(shards(), Math::max);
    return IntStream.range(0, count)
        .allMatch(shard -> isAgreed(all.stream().filter(r -> r.getShard() == shard).toList()));
  }

  private boolean isAgreed(List<Replica> replicas) {
    return replicas.stream()
        .filter(r -> r.getRole() == Replica.Role.LEADER && !r.getLeaderId().isEmpty())
        .max(Comparator.comparingLong(Replica::getTerm))
        .map(Replica::getLeaderId)
        .map(id -> replicas.stream().filter(r -> r.getLeaderId().equals(id)).count())
        .filter(agreeing -> agreeing == Math.min(spec.replicas(), size()))
        .isPresent();
  }

  public String lastLogLines() {
    return processes.stream()
        .map(process -> process.lastLogLines(40))
        .collect(Collectors.joining("\n\n"));
  }

  @Override
  public void close() {
    clients.forEach(NodeClient::close);
    processes.forEach(BrokerProcess::kill);
    ports.forEach(PortBlock::close);
    Runtime.getRuntime().removeShutdownHook(endWithThisJvm);
  }
}

package org.raftbroker.systemtests.cluster;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import org.raftbroker.localservers.PortBlock;

/**
 * A cluster of real processes on this machine. Three nodes bootstrap it, and the others join later,
 * a few at a time: if all started simultaneously, they would only compete for the CPUs. Nodes are
 * numbered from 1. Not thread-safe. All processes are killed when the cluster is closed, or when
 * this JVM exits.
 */
public final class GrowingCluster implements AutoCloseable {
  /** How many nodes start at the same time; also the default number of initial members. */
  private static final int AT_A_TIME = 3;

  /** The number of nodes that can share one {@code PortBlock}. */
  private static final int NODES_PER_BLOCK = 6;

  private static final String LOOPBACK = "127.0.0.1";

  private final ClusterSpec spec;
  private final Path directory;
  private final Path logs;
  private final List<PortBlock> blocks = new ArrayList<>();
  private final List<NodePlace> initialMembers = new ArrayList<>();
  // Synchronized because the shutdown hook that kills the nodes also reads it.
  private final List<BrokerProcess> processes = Collections.synchronizedList(new ArrayList<>());
  private final List<NodeClient> clients = new ArrayList<>();
  private final Thread endWithThisJvm =
      new Thread(() -> List.copyOf(processes).forEach(BrokerProcess::kill));

  private GrowingCluster(ClusterSpec spec, Path directory, Path logs) {
    this.spec = spec;
    this.directory = directory;
    this.logs = logs;
  }

  /**
   * Starts the initial members and waits until they are ready. {@link #grow} starts the other
   * nodes.
   *
   * @param spec the cluster specification, with at least three nodes
   * @param directory the directory for configuration and data
   * @param logs the log directory, with one file per node
   */
  public static GrowingCluster bootstrap(ClusterSpec spec, Path directory, Path logs) {
    return bootstrap(spec, AT_A_TIME, directory, logs);
  }

  /** Starts the given number of initial members, and waits until they are ready. */
  public static GrowingCluster bootstrap(
      ClusterSpec spec, int initialMembers, Path directory, Path logs) {
    if (spec.nodes() < initialMembers) {
      throw new IllegalArgumentException(
          "the cluster needs at least " + initialMembers + " nodes, but has " + spec.nodes());
    }
    GrowingCluster cluster = new GrowingCluster(spec, directory, logs);
    Runtime.getRuntime().addShutdownHook(cluster.endWithThisJvm);
    try {
      Files.createDirectories(directory);
      Files.createDirectories(logs);
      for (int n = 1; n <= initialMembers; n++) {
        cluster.initialMembers.add(cluster.place(n));
      }
      cluster.startUpTo(initialMembers);
      return cluster;
    } catch (IOException e) {
      cluster.close();
      throw new UncheckedIOException(e);
    } catch (RuntimeException | Error e) {
      e.addSuppressed(new NodeLogs(cluster.lastLogLines()));
      cluster.close();
      throw e;
    }
  }

  /** Starts the remaining nodes, and waits until all are ready. */
  public void grow() {
    while (size() < spec.nodes()) {
      startUpTo(Math.min(spec.nodes(), size() + AT_A_TIME));
    }
  }

  private void startUpTo(int last) {
    int first = size() + 1;
    for (int n = first; n <= last; n++) {
      NodePlace place = n <= initialMembers.size() ? initialMembers.get(n - 1) : place(n);
      Path config = directory.resolve(place.id() + ".yaml");
      NodeConfig.write(config, place, initialMembers, spec, spec.settings());
      BrokerProcess process = new BrokerProcess(place, config, logs.resolve(place.id() + ".log"));
      processes.add(process);
      clients.add(new NodeClient(place));
      process.start();
    }
    for (int n = first; n <= last; n++) {
      node(n).awaitReady(LocalCluster.START_TIMEOUT);
    }
  }

  private NodePlace place(int n) {
    int block = (n - 1) / NODES_PER_BLOCK;
    while (blocks.size() <= block) {
      blocks.add(PortBlock.reserve());
    }
    NodePlace there = NodePlace.local((n - 1) % NODES_PER_BLOCK + 1, blocks.get(block), directory);
    return new NodePlace(
        "n" + n,
        LOOPBACK,
        LOOPBACK,
        there.grpcPort(),
        there.raftPort(),
        there.httpPort(),
        there.gossipPort(),
        directory.resolve("n" + n),
        List.of());
  }

  public int size() {
    return processes.size();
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

  /** Creates a new client with its own connection to a node. The caller must close it. */
  public NodeClient newClient(int n) {
    return new NodeClient(node(n).place());
  }

  public String lastLogLines() {
    return List.copyOf(processes).stream()
        .map(process -> process.lastLogLines(40))
        .collect(Collectors.joining("\n\n"));
  }

  @Override
  public void close() {
    clients.forEach(NodeClient::close);
    processes.forEach(BrokerProcess::kill);
    blocks.forEach(PortBlock::close);
    Runtime.getRuntime().removeShutdownHook(endWithThisJvm);
  }
}

package org.raftbroker.systemtests.cluster;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.raftbroker.localservers.PortBlock;

/**
 * The addresses and the data directory of a node.
 *
 * @param id the node's member ID
 * @param host the host name that peers connect to
 * @param clientHost the host name that clients connect to; differs from {@code host} if a test cuts
 *     peer and client links separately
 * @param commandPrefix prepended to the server's command line; empty for an ordinary process
 * @param certificateDirectory where {@code brokerctl certs} writes the node's certificates
 */
public record NodePlace(
    String id,
    String host,
    String clientHost,
    int grpcPort,
    int raftPort,
    int httpPort,
    int gossipPort,
    Path dataDirectory,
    List<String> commandPrefix,
    Path certificateDirectory) {

  public NodePlace {
    commandPrefix = List.copyOf(commandPrefix);
  }

  /** Creates an instance whose certificates, if any, are beside its data directory. */
  public NodePlace(
      String id,
      String host,
      String clientHost,
      int grpcPort,
      int raftPort,
      int httpPort,
      int gossipPort,
      Path dataDirectory,
      List<String> commandPrefix) {
    this(
        id,
        host,
        clientHost,
        grpcPort,
        raftPort,
        httpPort,
        gossipPort,
        dataDirectory,
        commandPrefix,
        dataDirectory.resolveSibling("certs/nodes/" + id));
  }

  /** The offset of the first gossip port. Before it, each node has three ports. */
  private static final int FIRST_GOSSIP_PORT = 21;

  private static final int NODES_PER_BLOCK = FIRST_GOSSIP_PORT / 3;

  /**
   * Returns the loopback addresses and the directory of node {@code n}, adding port blocks as
   * needed.
   */
  static NodePlace local(int n, List<PortBlock> blocks, Path directory) {
    while (blocks.size() * NODES_PER_BLOCK < n) {
      blocks.add(PortBlock.reserve());
    }
    PortBlock ports = blocks.get((n - 1) / NODES_PER_BLOCK);
    int slot = (n - 1) % NODES_PER_BLOCK + 1;
    String loopback = "127.0.0.1";
    return new NodePlace(
        "n" + n,
        loopback,
        loopback,
        ports.port(3 * slot - 2),
        ports.port(3 * slot - 1),
        ports.port(3 * slot),
        ports.port(FIRST_GOSSIP_PORT + slot),
        directory.resolve("n" + n),
        List.of());
  }

  /** Returns the node's certificates, if {@code brokerctl certs} has written them. */
  public Optional<Path> certificates() {
    return Optional.of(certificateDirectory).filter(Files::isDirectory);
  }

  public NodePlace withCommandPrefix(List<String> other) {
    return new NodePlace(
        id,
        host,
        clientHost,
        grpcPort,
        raftPort,
        httpPort,
        gossipPort,
        dataDirectory,
        other,
        certificateDirectory);
  }

  public NodePlace withDataDirectory(Path other) {
    return new NodePlace(
        id,
        host,
        clientHost,
        grpcPort,
        raftPort,
        httpPort,
        gossipPort,
        other,
        commandPrefix,
        certificateDirectory);
  }

  /**
   * Returns a copy whose process runs in its own session. Linux then divides the CPUs among the
   * nodes as it does among containers, instead of among all their threads (autogroups). The process
   * also uses the production JVM options, because TLS is over 50 times slower without the
   * optimizing compiler.
   */
  public NodePlace asInProduction() {
    return new NodePlace(
        id,
        host,
        clientHost,
        grpcPort,
        raftPort,
        httpPort,
        gossipPort,
        dataDirectory,
        List.of("setsid", "env", "-u", "BROKER_JAVA_OPTS"));
  }

  /** Returns a copy whose process may open at most {@code maxFiles} files. */
  public NodePlace withFiles(int maxFiles) {
    List<String> limited =
        List.of("bash", "-c", "ulimit -n " + maxFiles + " && exec \"$0\" \"$@\"");
    return new NodePlace(
        id, host, clientHost, grpcPort, raftPort, httpPort, gossipPort, dataDirectory, limited);
  }
}

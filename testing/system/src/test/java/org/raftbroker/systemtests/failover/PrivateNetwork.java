package org.raftbroker.systemtests.failover;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.NodePlace;

/**
 * A network of Linux network namespaces. Each node has one link to a switch that connects the
 * nodes, and another link to the clients. A test can therefore cut a node off from its peers while
 * clients still reach it. Needs root and iproute2; removes everything when it is closed.
 */
final class PrivateNetwork implements AutoCloseable {
  private static final int GRPC_PORT = 9090;
  private static final int RAFT_PORT = 9190;
  private static final int HTTP_PORT = 9390;
  private static final int GOSSIP_PORT = 9291;

  private final long run = ProcessHandle.current().pid() % 250;
  private final String prefix = "rbt" + run;
  private final List<String> namespaces = new ArrayList<>();
  private final List<String> clientLinks = new ArrayList<>();

  private PrivateNetwork() {}

  static boolean isPossible() {
    return "root".equals(System.getProperty("user.name"))
        && List.of("/usr/sbin/ip", "/sbin/ip", "/usr/bin/ip", "/bin/ip").stream()
            .anyMatch(ip -> Files.isExecutable(Path.of(ip)));
  }

  static PrivateNetwork create(int nodes) {
    PrivateNetwork network = new PrivateNetwork();
    try {
      network.addSwitch();
      for (int n = 1; n <= nodes; n++) {
        network.addNode(n);
      }
      return network;
    } catch (RuntimeException | Error e) {
      network.close();
      throw e;
    }
  }

  private void addSwitch() {
    addNamespace(switchName());
    ip("-n", switchName(), "link", "add", "br0", "type", "bridge");
    ip("-n", switchName(), "link", "set", "br0", "up");
  }

  private void addNode(int n) {
    String node = prefix + "n" + n;
    String port = "p" + n;
    String clientLink = prefix + "c" + n;
    addNamespace(node);
    ip("-n", node, "link", "set", "lo", "up");
    ip("-n", node, "link", "add", "peers", "type", "veth", "peer", "name", port);
    ip("-n", node, "link", "set", port, "netns", switchName());
    ip("-n", switchName(), "link", "set", port, "master", "br0", "up");
    ip("-n", node, "addr", "add", peerAddress(n) + "/24", "dev", "peers");
    ip("-n", node, "link", "set", "peers", "up");
    ip("link", "add", clientLink, "type", "veth", "peer", "name", "clients", "netns", node);
    clientLinks.add(clientLink);
    ip("addr", "add", clientAddress(4 * n + 1) + "/30", "dev", clientLink);
    ip("link", "set", clientLink, "up");
    ip("-n", node, "addr", "add", clientAddress(4 * n + 2) + "/30", "dev", "clients");
    ip("-n", node, "link", "set", "clients", "up");
  }

  private void addNamespace(String name) {
    ip("netns", "add", name);
    namespaces.add(name);
  }

  private String switchName() {
    return prefix + "sw";
  }

  private static String peerAddress(int n) {
    return "10.213.0." + n;
  }

  private String clientAddress(int last) {
    return "10.214." + run + "." + last;
  }

  NodePlace place(int n, Path directory) {
    return new NodePlace(
        "n" + n,
        peerAddress(n),
        clientAddress(4 * n + 2),
        GRPC_PORT,
        RAFT_PORT,
        HTTP_PORT,
        GOSSIP_PORT,
        directory.resolve("n" + n),
        List.of("ip", "netns", "exec", prefix + "n" + n));
  }

  /** Cuts the link between a node and its peers. No packet passes, and no connection is closed. */
  void isolate(int n) {
    ip("-n", switchName(), "link", "set", "p" + n, "down");
  }

  /** Limits the rate at which a node receives data from its peers to 1 MB/s. */
  void throttle(int n) {
    String command = "tc -n %s qdisc add dev p%s root tbf rate 8mbit burst 64k latency 100ms";
    Command.run(List.of(command.formatted(switchName(), n).split(" ", -1)));
  }

  void heal(int n) {
    ip("-n", switchName(), "link", "set", "p" + n, "up");
  }

  @Override
  public void close() {
    // Delete the links explicitly to free their names, as open sockets keep a namespace alive.
    clientLinks.forEach(name -> ip("link", "del", name));
    clientLinks.clear();
    namespaces.forEach(name -> ip("netns", "del", name));
    namespaces.clear();
  }

  private static void ip(String... arguments) {
    List<String> command = new ArrayList<>(List.of("ip"));
    command.addAll(List.of(arguments));
    Command.run(command);
  }
}

package org.raftbroker.systemtests.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.Writer;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;

/**
 * Silently drops the loopback packets between one node and its peers, until it is closed.
 *
 * <p>Peers and clients use the same address and gRPC port, so the rules identify a node's
 * connections by the group ID of its process. The rules are in a table that an {@code nft} process
 * owns. That process exits when its standard input closes, even if this JVM is killed, and the
 * kernel then deletes the table. Not thread-safe.
 */
public final class Firewall implements AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  /** Drops packets on input, because the kernel would report a drop on output to the sender. */
  private static final String RULES =
      """
      table ip %s {
        flags owner;
        set cut { type inet_service . inet_service; flags dynamic; };
        chain sent {
          type filter hook output priority 0;
          oif lo meta skgid . tcp dport { %s } add @cut { tcp sport . tcp dport };
        };
        chain received {
          type filter hook input priority 0;
          iif lo tcp sport . tcp dport @cut drop;
          iif lo tcp dport . tcp sport @cut drop;
        };
      }
      """;

  private final Process nft;

  private Firewall(Process nft) {
    this.nft = nft;
  }

  /** Returns whether this process may create such rules. */
  public static boolean isAvailable() {
    return succeeds("nft", "--check", RULES.formatted("raftbroker", "1 . 1"));
  }

  /** Returns a copy whose process has the node's gRPC port number as its group ID. */
  public static NodePlace withOwnGroup(NodePlace place) {
    Stream<String> setpriv = Stream.of("setpriv", "--keep-groups", "--regid=" + place.grpcPort());
    return place.withCommandPrefix(Stream.concat(setpriv, place.commandPrefix().stream()).toList());
  }

  /** Starts dropping packets. All nodes must have been started {@link #withOwnGroup}. */
  public static Firewall isolate(NodePlace node, List<NodePlace> peers) throws IOException {
    String table = "raftbroker" + node.grpcPort();
    String links =
        peers.stream()
            .flatMap(peer -> Stream.concat(links(node, peer), links(peer, node)))
            .collect(Collectors.joining(", "));
    Process nft =
        new ProcessBuilder("nft", "--interactive")
            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    Writer commands = nft.outputWriter(UTF_8);
    commands.write(RULES.formatted(table, links).replace('\n', ' ') + "\n");
    commands.flush();
    Awaitility.await("the firewall rules are installed")
        .dontCatchUncaughtExceptions()
        .atMost(TIMEOUT)
        .until(() -> succeeds("nft", "list", "table", "ip", table));
    return new Firewall(nft);
  }

  private static Stream<String> links(NodePlace from, NodePlace to) {
    return Stream.of(to.grpcPort(), to.raftPort(), to.gossipPort())
        .map(port -> from.grpcPort() + " . " + port);
  }

  private static boolean succeeds(String... command) {
    try {
      ProcessBuilder builder =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.DISCARD);
      return builder.start().onExit().join().exitValue() == 0;
    } catch (IOException notInstalled) {
      return false;
    }
  }

  @Override
  public void close() {
    nft.destroyForcibly().onExit().join();
  }
}

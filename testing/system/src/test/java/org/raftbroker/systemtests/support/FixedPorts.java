package org.raftbroker.systemtests.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** The three nodes that the quickstart and Docker Compose start on the same, documented ports. */
public final class FixedPorts {
  /** The name of the resource lock held by tests that use these ports. */
  public static final String LOCK = "the documented ports";

  private FixedPorts() {}

  /** Skips the test, with a message, if a node port or one of the given ports is in use. */
  public static void requireOrSkip(int... others) {
    IntStream ofNodes =
        IntStream.of(9090, 9190, 9290, 9390)
            .flatMap(base -> IntStream.rangeClosed(base + 1, base + 3));
    List<Integer> taken =
        IntStream.concat(ofNodes, IntStream.of(others))
            .filter(FixedPorts::isTaken)
            .boxed()
            .toList();
    Program.skipUnless(
        taken.isEmpty(),
        "the ports " + taken + " (is your own cluster running? ./quickstart --stop)");
  }

  private static boolean isTaken(int port) {
    try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
      return socket.isConnected();
    } catch (IOException e) {
      return false;
    }
  }

  /** Runs {@code brokerctl} against node 1, 2 or 3, and returns the last line of its output. */
  public static String ctl(int node, String arguments) throws IOException, InterruptedException {
    String printed = Shell.run("bin/brokerctl --server 127.0.0.1:909" + node + " " + arguments);
    return printed.substring(printed.lastIndexOf('\n') + 1);
  }

  /** Waits until every node reports that all messages are in the archive. */
  public static void awaitArchived() {
    await()
        .atMost(Duration.ofMinutes(1))
        .pollInterval(Duration.ofMillis(500))
        .ignoreExceptionsInstanceOf(IOException.class)
        .untilAsserted(() -> {
          for (int node = 1; node <= 3; node++) {
            assertThat(unarchived(node)).as("node %s", node).containsOnly(0.0);
          }
        });
  }

  private static List<Double> unarchived(int node) throws IOException {
    try (InputStream in =
        URI.create("http://127.0.0.1:939" + node + "/metrics").toURL().openStream()) {
      return new String(in.readAllBytes(), UTF_8)
          .lines()
          .filter(line -> line.startsWith("broker_archive_backlog_messages{"))
          .map(line -> Double.valueOf(line.substring(line.lastIndexOf(' ') + 1)))
          .toList();
    }
  }
}

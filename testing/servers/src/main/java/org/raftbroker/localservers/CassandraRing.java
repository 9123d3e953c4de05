package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * A Cassandra cluster of {@link LocalCassandra} nodes in one datacenter, numbered from 0. Not
 * thread-safe. Closing it kills the nodes.
 */
public final class CassandraRing implements AutoCloseable {
  private static final Duration GOSSIP_LIMIT = Duration.ofMinutes(2);
  private static final Duration POLL = Duration.ofMillis(200);

  private final List<CassandraSettings> settings;
  private final List<Integer> storagePorts;
  private final List<LocalCassandra> nodes = new ArrayList<>();

  private CassandraRing(List<CassandraSettings> settings) {
    this.settings = settings;
    this.storagePorts = settings.stream().map(CassandraSettings::storagePort).toList();
  }

  /** Starts all nodes in parallel, and waits until each serves clients and sees all others. */
  public static CassandraRing start(Path directory, int size)
      throws IOException, InterruptedException {
    CassandraRing ring =
        new CassandraRing(
            IntStream.range(0, size)
                .mapToObj(n -> CassandraSettings.onFreePorts(directory.resolve("node-" + n)))
                .toList());
    try {
      ring.settings.forEach(node -> ring.nodes.add(LocalCassandra.launch(node, ring.storagePorts)));
      for (int n = 0; n < size; n++) {
        ring.awaitJoined(n, 0);
      }
      return ring;
    } catch (IOException | InterruptedException | RuntimeException e) {
      ring.close();
      throw e;
    }
  }

  public int size() {
    return settings.size();
  }

  public List<String> contactPoints() {
    return nodes.stream().map(LocalCassandra::contactPoint).toList();
  }

  public void kill(int n) {
    nodes.get(n).kill();
  }

  /** Starts a killed node, and waits until it serves clients and sees all others. */
  public void restart(int n) throws IOException, InterruptedException {
    int logLength = log(n).length();
    nodes.set(n, LocalCassandra.launch(settings.get(n), storagePorts));
    awaitJoined(n, logLength);
  }

  /** Sends SIGSTOP to all nodes: they keep their connections, but do not respond. */
  public void pause() throws IOException {
    signal("-STOP");
  }

  /** Sends SIGCONT to all nodes. */
  public void resume() throws IOException {
    signal("-CONT");
  }

  private void signal(String signal) throws IOException {
    for (LocalCassandra node : nodes) {
      ShellCommand.require(List.of("kill", signal, Long.toString(node.pid())), "", GOSSIP_LIMIT);
    }
  }

  private void awaitJoined(int n, int logOffset) throws IOException, InterruptedException {
    nodes.get(n).awaitResponse();
    long deadline = System.nanoTime() + GOSSIP_LIMIT.toNanos();
    for (int peer = 0; peer < size(); peer++) {
      String up = "InetAddress /127.0.0.1:" + storagePorts.get(peer) + " is now UP";
      while (peer != n && log(n).indexOf(up, logOffset) < 0) {
        if (System.nanoTime() - deadline > 0) {
          throw new IllegalStateException(
              "Cassandra node %s does not see node %s; see %s"
                  .formatted(n, peer, nodes.get(n).log()));
        }
        Thread.sleep(POLL.toMillis()); // poll the log for the gossip state; JMX is off
      }
    }
  }

  private String log(int n) throws IOException {
    return Files.readString(nodes.get(n).log(), StandardCharsets.ISO_8859_1);
  }

  @Override
  public void close() {
    nodes.forEach(LocalCassandra::kill);
  }
}

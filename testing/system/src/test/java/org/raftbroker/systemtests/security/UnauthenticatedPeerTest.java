package org.raftbroker.systemtests.security;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * An attacker who knows the nodes' addresses and protocols tries to change the cluster or to crash
 * a node. Regression test: garbage in a shard's log put the shard out of service on all nodes, a
 * single call deleted logs, and 33 bytes crashed a process.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class UnauthenticatedPeerTest {
  private static final int LISTENING_MILLIS = 3_000;

  private List<Long> pidsBefore = List.of();

  @BeforeEach
  void publishSomething(LocalCluster cluster) {
    pidsBefore = pids(cluster);
    cluster.client(1).publish("stranger", "before");
  }

  @AfterEach
  void nothingHasChanged(LocalCluster cluster) {
    assertThat(pids(cluster)).isEqualTo(pidsBefore);
    for (int n = 1; n <= cluster.size(); n++) {
      assertThat(cluster.describe(n).getReplicasList())
          .hasSize(cluster.shards())
          .allSatisfy(replica -> {
            assertThat(replica.getProblem()).isEmpty();
            assertThat(replica.getTerm()).isLessThan(1_000);
          });
      assertThat(cluster.client(n).publish("stranger", "after")).isPositive();
    }
  }

  private static List<Long> pids(LocalCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size()).mapToObj(n -> cluster.node(n).pid()).toList();
  }

  @Test
  void unauthenticatedInputOnPeerPortsHasNoEffect(LocalCluster cluster) throws IOException {
    Random random = new Random(13);
    byte[] randomBytes = new byte[10_000];
    random.nextBytes(randomBytes);
    for (int n = 1; n <= cluster.size(); n++) {
      NodePlace place = cluster.node(n).place();
      for (int port : new int[] {place.raftPort(), place.gossipPort()}) {
        send(place.host(), port, randomBytes);
        send(place.host(), port, memberHandshake());
      }
    }
  }

  /**
   * Returns a JGroups 5.5 handshake from 127.0.0.1:1, followed by a message header that declares a
   * size larger than any array.
   */
  private static byte[] memberHandshake() throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    int version = 5 << 11 | 5 << 6 | 7;
    out.writeBytes("bela");
    out.writeShort(version);
    out.writeShort(7);
    out.write(new byte[] {4, 127, 0, 0, 1, 0, 1});
    out.writeInt(14);
    out.writeShort(version);
    out.write(new byte[8]); // flags and other fields, all empty
    out.writeInt(Integer.MAX_VALUE);
    return bytes.toByteArray();
  }

  /**
   * Sends bytes, and keeps the connection open for a while: if it closed immediately, the node
   * might not process them.
   */
  private static void send(String host, int port, byte[] bytes) throws IOException {
    try (Socket socket = new Socket(host, port)) {
      socket.setSoTimeout(LISTENING_MILLIS);
      socket.getOutputStream().write(bytes);
      InputStream in = socket.getInputStream();
      while (in.read() >= 0) {
        // The response does not matter.
      }
    } catch (SocketTimeoutException | SocketException e) {
      // The node may either wait for more input or close the connection.
    }
  }
}

package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.OwnCluster;

/**
 * Tests that idle connections do not block other clients. Regression test: 20,000 idle connections
 * exhausted a node's file descriptors, which stopped a shard.
 */
@Tag("system")
@Tag("slow")
class IdleConnectionsTest {
  /** A low limit, so that the test needs far fewer than 20,000 connections. */
  private static final int MAX_FILES = 700;

  private static final int CONNECTIONS = 1_000;

  /** The first bytes of an HTTP/2 client: its preface, and empty settings. */
  private static final byte[] GREETING =
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0".getBytes(StandardCharsets.ISO_8859_1);

  @RegisterExtension final OwnCluster own = new OwnCluster();

  @Test
  void evictsIdleConnectionsToAdmitActiveClients(@TempDir Path directory) throws IOException {
    LocalCluster cluster =
        own.start(new ClusterSpec(1, 1, ""), directory, place -> place.withFiles(MAX_FILES));
    List<Socket> idle = new ArrayList<>();
    try {
      for (int i = 0; i < CONNECTIONS; i++) {
        Socket socket =
            new Socket(cluster.node(1).place().host(), cluster.node(1).place().grpcPort());
        idle.add(socket);
        socket.getOutputStream().write(GREETING);
      }

      for (int i = 0; i < 10; i++) {
        try (NodeClient other = cluster.newClient(1)) {
          assertThat(other.publish("idle", "served")).isPositive();
        }
      }
      assertThat(cluster.node(1).httpStatus("/readyz")).isEqualTo(200);
      assertThat(cluster.node(1).httpBody("/metrics"))
          .containsPattern("broker_connections_refused_total\\{port=\"grpc\"} [1-9]");
    } finally {
      for (Socket socket : idle) {
        socket.close();
      }
    }
  }
}

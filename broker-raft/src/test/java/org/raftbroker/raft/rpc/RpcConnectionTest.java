package org.raftbroker.raft.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.tls.NodeCredentials;

final class RpcConnectionTest {
  private static final NodeCredentials N1 = new NodeCredentials("test", "n1", null);

  @Test
  void requestArrivesIntactWhateverPiecesItIsWrittenIn() throws IOException {
    int chunk = RpcServer.CHUNK_BYTES;
    byte[] request = new byte[4 * chunk + 7];
    new Random(1).nextBytes(request);
    RpcConnection.Request pieces =
        out -> {
          out.write(request[0]);
          out.write(request, 1, chunk - 1);
          out.write(request, chunk, 5);
          out.write(request, chunk + 5, request.length - chunk - 5);
        };
    var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), PortBlock.onePort());

    try (RpcServer echo =
        new RpcServer(address, N1, request.length, (from, method, bytes) -> bytes)) {
      echo.start();
      try (RpcConnection connection =
          RpcConnection.open("n1", "127.0.0.1:" + address.getPort(), N1)) {
        assertThat(connection.call(0, request.length, pieces, () -> {})).isEqualTo(request);
      }
    }
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.io.UncheckedIOException;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.raftbroker.raft.rpc.RpcConnection;
import org.raftbroker.tls.NodeCredentials;

/** Calls to the Raft ports of other nodes. Thread-safe; blocks. */
record PeerCalls(RaftPeers peers, NodeCredentials credentials) {
  RpcConnection connect(RaftPeerId id) throws IOException {
    RaftPeer peer = peers.get(id);
    if (peer == null) {
      throw new IOException("the address of " + id + " is unknown");
    }
    return RpcConnection.open(id.toString(), peer.getAddress(), credentials);
  }

  /**
   * Calls a node over a new connection. Intended for infrequent calls. A rejection is thrown as an
   * {@link IOException}.
   */
  byte[] ask(RaftPeerId id, RaftMethod method, byte[] request, long timeoutMillis)
      throws IOException {
    long begin = System.nanoTime();
    try (RpcConnection connection = connect(id)) {
      return connection.call(
          method.number,
          request,
          () -> {
            if (System.nanoTime() - begin > timeoutMillis * 1_000_000) {
              throw new UncheckedIOException(
                  new IOException(
                      id + " did not respond to " + method + " within " + timeoutMillis + " ms"));
            }
          });
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }
}

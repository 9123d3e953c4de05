package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.raftbroker.raft.rpc.ConnectionPool;
import org.raftbroker.raft.rpc.RpcConnection;
import org.raftbroker.tls.NodeCredentials;

/** Calls to the Raft ports of other nodes. Thread-safe; blocks. */
record PeerCalls(
    RaftPeers peers, NodeCredentials credentials, Map<RaftPeerId, ConnectionPool> pools) {
  ConnectionPool pool(RaftPeerId id) {
    return pools.computeIfAbsent(
        id, absent -> new ConnectionPool(id.toString(), () -> connect(id)));
  }

  private RpcConnection connect(RaftPeerId id) throws IOException {
    RaftPeer peer = peers.get(id);
    if (peer == null) {
      throw new IOException("the address of " + id + " is unknown");
    }
    return RpcConnection.open(id.toString(), peer.getAddress(), credentials);
  }

  /** Makes an idempotent call. A rejection is thrown as an {@link IOException}. */
  byte[] ask(RaftPeerId id, RaftMethod method, byte[] request, long timeoutMillis)
      throws IOException {
    return pool(id).call(method.number, request, timeoutMillis);
  }
}

package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import org.jgroups.util.DefaultSocketFactory;
import org.raftbroker.raft.rpc.ProvenServerSocket;
import org.raftbroker.raft.rpc.ProvenSocket;
import org.raftbroker.tls.NodeCredentials;

/**
 * Creates sockets on which both ends prove that they are nodes of the cluster, before JGroups reads
 * from them. Without the proof, JGroups would allocate as much memory as a stranger asks for,
 * deserialise Java objects, and believe a connection to be from any member that the stranger names.
 */
final class ProvenSockets extends DefaultSocketFactory {
  private final NodeCredentials credentials;

  ProvenSockets(NodeCredentials credentials) {
    this.credentials = credentials;
  }

  @Override
  public Socket createSocket(String service) {
    return new ProvenSocket(credentials);
  }

  @Override
  public ServerSocket createServerSocket(String service) throws IOException {
    return new ProvenServerSocket(credentials);
  }
}

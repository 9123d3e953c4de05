package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import org.jgroups.util.DefaultSocketFactory;
import org.raftbroker.raft.rpc.AuthenticatedServerSocket;
import org.raftbroker.raft.rpc.AuthenticatedSocket;
import org.raftbroker.tls.NodeCredentials;

/**
 * Creates sockets on which both ends prove that they are nodes of the cluster, before JGroups reads
 * from them. Without the proof, JGroups would allocate as much memory as an unauthenticated client
 * requests, deserialise Java objects, and let that client impersonate any member.
 */
final class AuthenticatedSockets extends DefaultSocketFactory {
  private final NodeCredentials credentials;

  AuthenticatedSockets(NodeCredentials credentials) {
    this.credentials = credentials;
  }

  @Override
  public Socket createSocket(String service) {
    return new AuthenticatedSocket(credentials);
  }

  @Override
  public ServerSocket createServerSocket(String service) throws IOException {
    return new AuthenticatedServerSocket(credentials);
  }
}

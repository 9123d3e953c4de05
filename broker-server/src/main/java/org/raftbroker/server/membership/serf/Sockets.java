package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.StringJoiner;
import org.raftbroker.config.Address;

/** Connects to a host that may have several IP addresses, as {@code localhost} often has. */
final class Sockets {
  private Sockets() {}

  /**
   * Returns a connection to the first address that accepts it, or throws with each address's error.
   */
  static Socket connect(Address address, int timeoutMillis) throws IOException {
    StringJoiner errors = new StringJoiner("; ");
    for (InetAddress ip : InetAddress.getAllByName(address.host())) {
      Socket socket = new Socket();
      try {
        socket.connect(new InetSocketAddress(ip, address.port()), timeoutMillis);
        return socket;
      } catch (IOException e) {
        socket.close();
        errors.add(e.getMessage() + " (" + ip.getHostAddress() + ")");
      }
    }
    throw new IOException(errors.toString());
  }
}

package org.raftbroker.server.transport;

import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.net.InetSocketAddress;
import org.raftbroker.config.Address;

/**
 * The client that a connection is charged to: the first client that authenticates on the
 * connection, or the remote IP address before authentication.
 */
record ConnectionOwner(String name, boolean isAuthenticated) {
  private static final AttributeKey<ConnectionOwner> KEY = AttributeKey.valueOf("raftbroker-owner");

  /** Returns the owner of a connection. Thread-safe. */
  static ConnectionOwner of(Channel connection) {
    var owner = connection.attr(KEY);
    if (owner.get() == null) {
      String address =
          connection.remoteAddress() instanceof InetSocketAddress remote
              ? remote.getHostString()
              : "";
      owner.setIfAbsent(new ConnectionOwner(address, false));
    }
    return owner.get();
  }

  /** Returns the owner that stands for all addresses of one host; see {@link Address#networkOf}. */
  ConnectionOwner network() {
    return isAuthenticated ? this : new ConnectionOwner(Address.networkOf(name), false);
  }

  static void authenticate(Channel connection, String client) {
    connection.attr(KEY).set(new ConnectionOwner(client, true));
  }
}

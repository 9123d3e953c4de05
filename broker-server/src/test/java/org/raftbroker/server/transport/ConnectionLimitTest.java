package org.raftbroker.server.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.netty.channel.embedded.EmbeddedChannel;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/**
 * Regression tests: a port rejected every new connection while one client kept all its slots busy.
 */
final class ConnectionLimitTest {
  private static final int MAX = 32;

  private final EmbeddedChannel port =
      new EmbeddedChannel(new ConnectionLimit(MAX, "test", connection -> false));
  private final List<EmbeddedChannel> all = new ArrayList<>();

  @Test
  void evictsFromTheClientWithTheMostConnections() {
    List<EmbeddedChannel> before = connect(5, "127.0.0.1", "shop");
    connect(100, "127.0.0.1", "greedy");

    List<EmbeddedChannel> after = connect(5, "127.0.0.1", "shop");

    assertThat(before).allMatch(EmbeddedChannel::isOpen);
    assertThat(after).allMatch(EmbeddedChannel::isOpen);
    assertThat(all).filteredOn(EmbeddedChannel::isOpen).hasSize(MAX);
  }

  @Test
  void unauthenticatedFloodEvictsOnlyItsOwnConnections() {
    List<EmbeddedChannel> clients = connect(24, "127.0.0.1", "shop");
    List<EmbeddedChannel> probe = connect(1, "127.0.0.3", null);

    connect(100, "127.0.0.2", null);

    assertThat(clients).allMatch(EmbeddedChannel::isOpen);
    assertThat(probe).allMatch(EmbeddedChannel::isOpen);
  }

  @Test
  void ipv6HostCannotEvictOthersWithManyAddresses() {
    List<EmbeddedChannel> other = connect(2, "fd00:9::7", null);

    for (int i = 0; i < 100; i++) {
      connect(1, "fd00:bad::" + i, null);
    }

    assertThat(other).allMatch(EmbeddedChannel::isOpen);
  }

  @Test
  void ipv6HostCannotEvictItsNeighbours() {
    List<EmbeddedChannel> neighbour = connect(2, "fd00:9::7", null);

    connect(100, "fd00:9::66", null);

    assertThat(neighbour).allMatch(EmbeddedChannel::isOpen);
  }

  private List<EmbeddedChannel> connect(int count, String address, @Nullable String client) {
    for (int i = 0; i < count; i++) {
      EmbeddedChannel connection =
          new EmbeddedChannel() {
            @Override
            protected SocketAddress remoteAddress0() {
              return InetSocketAddress.createUnresolved(address, 1);
            }
          };
      port.writeInbound(connection);
      if (client != null) {
        ConnectionOwner.authenticate(connection, client);
      }
      all.add(connection);
      all.forEach(EmbeddedChannel::runPendingTasks);
    }
    return List.copyOf(all.subList(all.size() - count, all.size()));
  }
}

package org.raftbroker.systemtests.cluster;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;

/**
 * How an application connects to a cluster.
 *
 * @param addresses {@code host:port} of the nodes, or of their proxies, in node order
 * @param certificates the client's directory from {@code brokerctl certs}; null for plaintext
 */
public record ClientAccess(List<String> addresses, @Nullable Path certificates) {
  /** The client timeout, which exceeds the longest outage that any test causes. */
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  public ClientAccess {
    addresses = List.copyOf(addresses);
  }

  /** Returns a Java client, which the caller closes. */
  public BrokerClient connect() {
    return connect(TIMEOUT);
  }

  /** Returns a Java client with the given timeout, which the caller closes. */
  public BrokerClient connect(Duration timeout) {
    return BrokerClient.builder(addresses.toArray(String[]::new))
        .credentials(credentials())
        .timeout(timeout)
        .build();
  }

  /** Returns a plain gRPC client for one address, numbered from 1. The caller closes it. */
  public NodeClient connectTo(int n) {
    return NodeClient.over(
        "n" + n,
        Grpc.newChannelBuilder(addresses.get(n - 1), credentials())
            .maxInboundMessageSize(NodeClient.MAX_INBOUND_BYTES)
            .build());
  }

  private ChannelCredentials credentials() {
    return certificates == null
        ? InsecureChannelCredentials.create()
        : NodeClient.credentials(certificates);
  }

  /** Returns a copy with a different first address, to spread clients over the nodes. */
  public ClientAccess rotated(int distance) {
    List<String> rotated = new ArrayList<>(addresses);
    Collections.rotate(rotated, distance);
    return new ClientAccess(rotated, certificates);
  }

  /** Serializes this object as a command-line argument for {@link #parse}. */
  public String toArgument() {
    return String.join(",", addresses) + (certificates == null ? "" : "=" + certificates);
  }

  public static ClientAccess parse(String argument) {
    String[] parts = argument.split("=", 2);
    return new ClientAccess(
        List.of(parts[0].split(",", -1)), parts.length == 1 ? null : Path.of(parts[1]));
  }
}

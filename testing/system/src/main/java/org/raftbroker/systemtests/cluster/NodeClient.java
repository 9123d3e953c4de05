package org.raftbroker.systemtests.cluster;

import com.google.protobuf.ByteString;
import io.grpc.Attributes;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.TlsChannelCredentials;
import io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.AdminGrpc;

/** A client for one node that uses only the public API. Thread-safe. */
public final class NodeClient implements AutoCloseable {
  // The inbound size limit, raised because a SubscribeBatches frame holds many messages.
  static final int MAX_INBOUND_BYTES = 64 << 20;

  private final String node;
  private final ManagedChannel channel;

  NodeClient(NodePlace place) {
    this.node = place.id();
    this.channel = builder(place).build();
  }

  private NodeClient(String node, ManagedChannel channel) {
    this.node = node;
    this.channel = channel;
  }

  /**
   * Creates a client on an existing channel, for example to a proxy.
   *
   * @param node the name used in reports, even if the channel reaches several nodes
   * @param channel the connection to use; closed with the client
   */
  public static NodeClient over(String node, ManagedChannel channel) {
    return new NodeClient(node, channel);
  }

  /**
   * Creates a client with a small flow-control window, so that a slow reader causes backpressure
   * immediately.
   */
  static NodeClient withSmallWindow(NodePlace place, int windowBytes) {
    return new NodeClient(place.id(), builder(place).flowControlWindow(windowBytes).build());
  }

  /**
   * Creates a client that connects from the given loopback address, which makes it a separate
   * client to the node's limits.
   */
  public static NodeClient from(String address, NodePlace place) {
    return new NodeClient(place.id(), builder(place).localSocketPicker(source(address)).build());
  }

  /** Returns a picker that binds connections to a local address. */
  public static NettyChannelBuilder.LocalSocketPicker source(String address) {
    return new NettyChannelBuilder.LocalSocketPicker() {
      @Override
      public SocketAddress createSocketAddress(SocketAddress remote, Attributes attributes) {
        return new InetSocketAddress(address, 0);
      }
    };
  }

  private static NettyChannelBuilder builder(NodePlace place) {
    ChannelCredentials credentials =
        place
            .certificates()
            .map(NodeClient::credentials)
            .orElse(InsecureChannelCredentials.create());
    return NettyChannelBuilder.forAddress(place.clientHost(), place.grpcPort(), credentials)
        .maxInboundMessageSize(MAX_INBOUND_BYTES);
  }

  /** Returns the mTLS credentials in a directory that {@code brokerctl certs} has written. */
  static ChannelCredentials credentials(Path files) {
    try {
      return TlsChannelCredentials.newBuilder()
          .trustManager(files.resolve("ca.crt").toFile())
          .keyManager(files.resolve("tls.crt").toFile(), files.resolve("tls.key").toFile())
          .build();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public String node() {
    return node;
  }

  public ManagedChannel channel() {
    return channel;
  }

  public BrokerGrpc.BrokerBlockingStub broker(Duration deadline) {
    return BrokerGrpc.newBlockingStub(channel)
        .withDeadlineAfter(deadline.toMillis(), TimeUnit.MILLISECONDS);
  }

  public AdminGrpc.AdminBlockingStub admin(Duration deadline) {
    return AdminGrpc.newBlockingStub(channel)
        .withDeadlineAfter(deadline.toMillis(), TimeUnit.MILLISECONDS);
  }

  /** Publishes one message without a key, and returns its ID. */
  public long publish(String subject, String body) {
    return broker(Duration.ofSeconds(10))
        .publish(
            PublishRequest.newBuilder()
                .setSubject(subject)
                .setBody(ByteString.copyFromUtf8(body))
                .build())
        .getId();
  }

  /** Reconnects immediately, resetting the backoff that grew while the node was down. */
  public void reconnectNow() {
    channel.resetConnectBackoff();
  }

  @Override
  public void close() {
    channel.shutdownNow();
  }
}

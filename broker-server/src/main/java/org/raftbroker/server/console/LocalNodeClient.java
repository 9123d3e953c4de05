package org.raftbroker.server.console;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import io.grpc.CallCredentials;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.raftbroker.config.Address;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.server.http.Exchange;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.tls.NodeCredentials;

/**
 * The console's client for this node's gRPC port. The console has no more privileges than any other
 * client. Connects on first use. Calls block, so do not use it on an event loop.
 */
public final class LocalNodeClient implements AutoCloseable {
  /**
   * The deadline for read calls. It is shorter than the web page's own timeout, because a read
   * either succeeds quickly or not at all.
   */
  private static final Duration READ_TIMEOUT = Duration.ofMillis(2500);

  /**
   * The deadline for write calls. It exceeds the node's quorum timeout, so that the web page
   * receives the node's error.
   */
  private static final Duration CHANGE_TIMEOUT = Duration.ofSeconds(15);

  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  private final ManagedChannel channel;
  private final String authorization;

  /** Creates a client for the address on which the node listens for gRPC. */
  public LocalNodeClient(
      NodeCredentials own, Address listen, int maxMessageBytes, EventLoops loops) {
    this.channel =
        loops
            .connect(PortTls.toSelf(own, listen.fromThisMachine()))
            .maxInboundMessageSize(maxMessageBytes)
            .build();
    this.authorization = "";
  }

  private LocalNodeClient(ManagedChannel channel, String authorization) {
    this.channel = channel;
    this.authorization = authorization;
  }

  /** Returns a view of this connection that makes calls with the requesting user's token. */
  LocalNodeClient as(Exchange request) {
    return new LocalNodeClient(
        channel,
        Objects.requireNonNullElse(request.requestHeaders().getFirst("Authorization"), ""));
  }

  /**
   * Returns the user's token. Even an empty token is sent, because it takes precedence over the
   * node's certificate.
   */
  CallCredentials userToken() {
    return new CallCredentials() {
      @Override
      public void applyRequestMetadata(
          RequestInfo request, Executor mayBlock, MetadataApplier call) {
        Metadata headers = new Metadata();
        headers.put(AUTHORIZATION, authorization.replaceAll("[^ -~]", "?"));
        call.apply(headers);
      }
    };
  }

  BrokerGrpc.BrokerBlockingStub reader() {
    return BrokerGrpc.newBlockingStub(channel)
        .withCallCredentials(userToken())
        .withDeadlineAfter(READ_TIMEOUT);
  }

  BrokerGrpc.BrokerBlockingStub publisher() {
    return BrokerGrpc.newBlockingStub(channel)
        .withCallCredentials(userToken())
        .withDeadlineAfter(CHANGE_TIMEOUT);
  }

  AdminGrpc.AdminBlockingStub admin() {
    return AdminGrpc.newBlockingStub(channel)
        .withCallCredentials(userToken())
        .withDeadlineAfter(READ_TIMEOUT);
  }

  AdminGrpc.AdminBlockingStub adminForChange() {
    return admin().withDeadlineAfter(CHANGE_TIMEOUT);
  }

  /** Starts a subscription that is read message by message and ends after {@code lifetime}. */
  BlockingClientCall<SubscribeRequest, MessageResponse> subscribe(
      SubscribeRequest request, Duration lifetime) {
    return ClientCalls.blockingV2ServerStreamingCall(
        channel,
        BrokerGrpc.getSubscribeMethod(),
        CallOptions.DEFAULT.withCallCredentials(userToken()).withDeadlineAfter(lifetime),
        request);
  }

  /** Converts the node's error for display in the console. */
  static Rejection rejection(Throwable failure) {
    Status status = Status.fromThrowable(failure);
    String reason = reason(failure, status.getCode());
    return new Rejection(httpStatus(status.getCode()), reason, message(status, reason));
  }

  private static String message(Status status, String reason) {
    String output = status.getDescription();
    if (output != null && !reason.equals(status.getCode().name())) {
      return output;
    }
    // Replace the description of errors raised by gRPC itself, because it is not helpful to users.
    return switch (status.getCode()) {
      case UNAVAILABLE ->
          "the node's gRPC port is not responding: it is starting or stopping; see /readyz";
      case DEADLINE_EXCEEDED ->
          "the node did not respond in time: a shard may have no leader; see /readyz";
      default -> output == null ? "the node returned " + status.getCode() : output;
    };
  }

  private static int httpStatus(Status.Code code) {
    return switch (code) {
      case INVALID_ARGUMENT, OUT_OF_RANGE -> 400;
      case UNAUTHENTICATED -> 401;
      case PERMISSION_DENIED -> 403;
      case NOT_FOUND -> 404;
      case ALREADY_EXISTS, FAILED_PRECONDITION, ABORTED -> 409;
      case RESOURCE_EXHAUSTED -> 429;
      case UNAVAILABLE -> 503;
      case DEADLINE_EXCEEDED -> 504;
      default -> 500;
    };
  }

  private static String reason(Throwable failure, Status.Code code) {
    com.google.rpc.Status details = StatusProto.fromThrowable(failure);
    if (details != null) {
      for (Any detail : details.getDetailsList()) {
        if (detail.is(ErrorInfo.class)) {
          try {
            return detail.unpack(ErrorInfo.class).getReason();
          } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException("cannot decode this node's error details", e);
          }
        }
      }
    }
    return code.name();
  }

  @Override
  public void close() {
    channel.shutdownNow();
  }
}

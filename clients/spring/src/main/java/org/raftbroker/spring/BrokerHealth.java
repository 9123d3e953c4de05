package org.raftbroker.spring;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoUtils;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.RetryPolicy;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;

/**
 * Reports UP while the client can reach a ready node and no listener is still connecting or has
 * failed.
 */
final class BrokerHealth implements HealthIndicator {
  /**
   * The gRPC health check, which requires no permission. Empty and Int32Value are wire-compatible
   * with its request and response.
   */
  private static final MethodDescriptor<Empty, Int32Value> CHECK =
      MethodDescriptor.newBuilder(
              ProtoUtils.marshaller(Empty.getDefaultInstance()),
              ProtoUtils.marshaller(Int32Value.getDefaultInstance()))
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("grpc.health.v1.Health/Check")
          .build();

  private static final int SERVING = 1;

  private final BrokerClient client;
  private final Listeners listeners;

  BrokerHealth(BrokerClient client, Listeners listeners) {
    this.client = client.withRetryFor(Duration.ZERO).withAttemptTimeout(Duration.ofSeconds(1));
    this.listeners = listeners;
  }

  @Override
  public Health health() {
    Map<String, String> failures = listeners.failures();
    if (!failures.isEmpty()) {
      return Health.down().withDetail("endedListeners", failures).build();
    }
    List<String> connecting = listeners.connecting();
    if (!connecting.isEmpty()) {
      return Health.down().withDetail("connectingListeners", connecting).build();
    }
    try {
      return client.call(CHECK, Empty.getDefaultInstance(), RetryPolicy.ALWAYS).join().getValue()
              == SERVING
          ? Health.up().build()
          : Health.down()
              .withDetail("error", "the node is not ready; see its /readyz for the reason")
              .build();
    } catch (CompletionException e) {
      return Health.down().withDetail("error", String.valueOf(e.getCause())).build();
    }
  }
}

package org.raftbroker.spring;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.client.BrokerClient;
import org.springframework.core.log.LogAccessor;

/**
 * Publishes objects as messages. For other operations, use the {@link BrokerClient} bean.
 * Thread-safe.
 */
public final class BrokerTemplate {
  private static final LogAccessor log = new LogAccessor(BrokerTemplate.class);

  private final BrokerClient client;
  private final Bodies bodies;

  BrokerTemplate(BrokerClient client, Bodies bodies) {
    this.client = client;
    this.bodies = bodies;
  }

  /**
   * Publishes one message exactly once. A {@code byte[]} or a {@code String} is sent as the raw
   * body; other values are serialized as JSON. Failures are also logged, in case the caller ignores
   * the future.
   *
   * @return a future that completes with the message ID once the message is on disk, or fails with
   *     {@link org.raftbroker.client.BrokerClientException}
   */
  public CompletableFuture<Long> publish(String subject, Object body) {
    CompletableFuture<Long> id = client.publish(subject, bodies.write(body));
    var unused =
        id.whenComplete(
            (value, failure) -> {
              if (failure != null && !id.isCancelled()) {
                log.error("cannot publish to " + subject + ": " + failure.getMessage());
              }
            });
    return id;
  }
}

package org.raftbroker.server.peer;

import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishRequest;

/**
 * Delivers ephemeral messages to the current subscriptions of all nodes: directly on this node, and
 * in one hop on each other node. Thread-safe and non-blocking.
 *
 * @param clock the cluster time, which determines when a message was sent and when it expires
 */
public record PeerBroadcast(
    Delivery delivery, PatternDelivery patterns, PeerConnections peers, InstantSource clock) {
  /**
   * The result of a broadcast.
   *
   * @param subscriptions how many subscriptions received the message, on all nodes that responded
   * @param unreachableNodes how many other nodes did not respond in time
   */
  public record Reach(int subscriptions, int unreachableNodes) {
    private Reach plus(Reach other) {
      return new Reach(
          subscriptions + other.subscriptions, unreachableNodes + other.unreachableNodes);
    }
  }

  /** Delivers a message on all nodes. Unreachable nodes delay the future, but do not fail it. */
  public CompletableFuture<Reach> broadcast(NewMessage message) {
    PublishRequest hop =
        PublishRequest.newBuilder()
            .setSubject(message.subject().name())
            .setBody(message.body())
            .setExpirationSeconds(message.expirationSeconds())
            .putAllHeaders(message.headers())
            .build();
    CompletableFuture<Reach> reach = CompletableFuture.completedFuture(new Reach(0, 0));
    for (String peer : peers.peers()) {
      CompletableFuture<Reach> there =
          peers
              .deliver(peer, hop)
              .thenApply(reached -> new Reach(reached, 0))
              .exceptionally(unreachable -> new Reach(0, 1));
      reach = reach.thenCombine(there, Reach::plus);
    }
    return reach.thenCombine(deliver(message), (there, here) -> there.plus(new Reach(here, 0)));
  }

  /** Delivers a peer's message to this node's subscriptions; returns how many received it. */
  CompletableFuture<Integer> deliverLocally(PublishRequest hop) {
    return deliver(
        new NewMessage(
            new Subject(hop.getSubject()),
            hop.getBody(),
            hop.getExpirationSeconds(),
            hop.getHeadersMap(),
            null,
            NewMessage.ANY_HEAD,
            0,
            List.of(),
            Publisher.NONE));
  }

  private CompletableFuture<Integer> deliver(NewMessage message) {
    long nowMillis = clock.millis();
    long expiresAtMillis =
        message.expirationSeconds() == 0 ? 0 : nowMillis + message.expirationSeconds() * 1000L;
    byte[] frame = MessageFrame.encode(message, 0, nowMillis, expiresAtMillis, 0, 0);
    return delivery
        .broadcast(message.subject(), frame)
        .thenCombine(patterns.broadcast(message.subject(), frame), Integer::sum);
  }
}

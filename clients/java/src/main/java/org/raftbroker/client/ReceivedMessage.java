package org.raftbroker.client;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/**
 * A message returned by {@link BrokerClient#receive}. Settle the message or extend its lease before
 * the lease expires. Each future completes once a majority of replicas has persisted the
 * settlement, and fails with {@code LEASE_LOST} if the lease has ended. After a node failure, that
 * error can also mean that the call's first attempt took effect. Durations are clamped to between
 * zero and 366 days. Thread-safe.
 */
public final class ReceivedMessage {
  private final BrokerClient client;
  private final String group;
  private final LeasedMessage leased;

  ReceivedMessage(BrokerClient client, String group, LeasedMessage leased) {
    this.client = client;
    this.group = group;
    this.leased = leased;
  }

  /** Returns the message, with its subject, ID, body and headers. */
  public MessageResponse message() {
    return leased.getMessage();
  }

  /** Returns the attempt number, which starts at 1 and increases with each failed attempt. */
  public int attempt() {
    return leased.getLease().getAttempt();
  }

  /**
   * Returns the reason why the previous attempt failed, or an empty string on the first attempt.
   */
  public String lastFailure() {
    return leased.getLastFailure();
  }

  /** Acknowledges the message. The group never delivers it again. */
  public CompletableFuture<Void> ack() {
    return settle(Action.ACK, Duration.ZERO, "");
  }

  /**
   * Marks the attempt as failed. The message is redelivered after the delay, or after the group's
   * backoff if the delay is zero.
   */
  public CompletableFuture<Void> retry(Duration delay, String reason) {
    return settle(Action.RETRY, delay, reason);
  }

  /** Returns the message to the group after a delay, without counting an attempt. */
  public CompletableFuture<Void> release(Duration delay) {
    return settle(Action.RELEASE, delay, "");
  }

  /** Dead-letters the message without further attempts. */
  public CompletableFuture<Void> deadLetter(String reason) {
    return settle(Action.DEAD_LETTER, Duration.ZERO, reason);
  }

  /** Renews the lease for the given duration, or for the group's lease duration if zero. */
  public CompletableFuture<Void> extend(Duration lease) {
    return settle(Action.EXTEND, lease, "");
  }

  private CompletableFuture<Void> settle(Action action, Duration time, String reason) {
    Settlement settlement = Settlements.of(leased.getLease(), action, time, reason);
    var request = SettleRequest.newBuilder().setGroup(group).addSettlements(settlement).build();
    return UnaryCall.map(
        client.call(BrokerGrpc.getSettleMethod(), request, RetryPolicy.ALWAYS),
        response -> {
          SettleResult result = response.getResults(0);
          if (result.hasError()) {
            throw BrokerClientException.of(result.getError(), client.currentNode());
          }
          return null;
        });
  }
}

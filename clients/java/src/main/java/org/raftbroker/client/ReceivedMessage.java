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
 * A message from {@link BrokerClient#receive}. Settle or extend it within the group's lease. Each
 * future completes when a majority has the settlement on disk. It fails with {@code LEASE_LOST} if
 * the lease is over; after a node's failure, the call's own first attempt may have ended it.
 * Durations are limited to 0 to 366 days. Thread-safe.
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

  /** Returns the message, with its subject, id, body and headers. */
  public MessageResponse message() {
    return leased.getMessage();
  }

  /** Returns 1 in the first attempt. Each failed attempt adds 1. */
  public int attempt() {
    return leased.getLease().getAttempt();
  }

  /** Returns why the previous attempt failed; empty in the first attempt. */
  public String lastFailure() {
    return leased.getLastFailure();
  }

  /** Acknowledges the message. The group never delivers it again. */
  public CompletableFuture<Void> ack() {
    return settle(Action.ACK, Duration.ZERO, "");
  }

  /** Counts the attempt as failed. The message returns after the delay; zero: the backoff. */
  public CompletableFuture<Void> retry(Duration delay, String reason) {
    return settle(Action.RETRY, delay, reason);
  }

  /** Returns the message to the group after a delay, without counting an attempt. */
  public CompletableFuture<Void> release(Duration delay) {
    return settle(Action.RELEASE, delay, "");
  }

  /** Makes the message a dead letter, without further attempts. */
  public CompletableFuture<Void> deadLetter(String reason) {
    return settle(Action.DEAD_LETTER, Duration.ZERO, reason);
  }

  /** Begins the lease again, for this long; zero: for the group's lease. */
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

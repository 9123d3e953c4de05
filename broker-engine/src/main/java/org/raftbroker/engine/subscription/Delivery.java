package org.raftbroker.engine.subscription;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ApplyListener;

/** Manages all subscriptions on this node. Thread-safe and non-blocking. */
public interface Delivery extends ApplyListener {
  /**
   * Starts a subscription. The future completes on the outbound's executor when the subscription is
   * established: every message published after that is delivered, and nothing is sent before then.
   * It fails with a {@link BrokerException} if the start position cannot be determined.
   *
   * @param progress whether to also send progress frames. They are sent at least every 10 s, and
   *     are ordered with the messages
   */
  CompletableFuture<Subscription> subscribe(
      Subject subject, Start start, boolean progress, Outbound outbound);

  /**
   * Like {@link #subscribe}, but completes the stream after the messages that were acknowledged
   * before the call, and a progress frame. Delivers no broadcasts.
   *
   * @param skipsRemoved if false, the stream ends with {@code MESSAGE_REMOVED} at a gap
   */
  CompletableFuture<Subscription> read(
      Subject subject, Start start, boolean skipsRemoved, Outbound outbound);

  /**
   * Starts a subscription for another node that has subscribers but no serving replica. It works
   * like {@link #subscribe} with progress, but delivers stored messages only, and ends when this
   * node's own replica stops serving.
   *
   * @param fromId the first ID to deliver, at least 1
   */
  CompletableFuture<Subscription> follow(Subject subject, long fromId, Outbound outbound);

  /**
   * Hands an encoded {@code MessageResponse} with ID 0 to this node's current subscriptions to a
   * subject, and returns how many received it. Subscriptions that are not ready are skipped.
   */
  CompletableFuture<Integer> broadcast(Subject subject, byte[] frame);

  int subscriptions();

  /**
   * Returns the subscription lag on this node. Iterates over all subscriptions, so it is suitable
   * for metrics but too slow to call per message.
   */
  Lag lag();

  /**
   * Returns client subscriptions in descending order of lag. Iterates over all subscriptions, like
   * {@link #lag}.
   */
  List<SubscriptionStatus> furthestBehind(int limit);

  /**
   * Ends all current subscriptions with {@code reason}, and ends future subscriptions immediately.
   */
  void endAll(BrokerException reason);
}

package org.raftbroker.server.metrics;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.Lag;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.engine.subscription.Subscription;
import org.raftbroker.engine.subscription.SubscriptionStatus;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/** A stub delivery that returns fixed statistics. */
record ScriptedDelivery(int subscriptions, Lag lag) implements Delivery {
  @Override
  public List<SubscriptionStatus> furthestBehind(int limit) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public CompletableFuture<Subscription> subscribe(
      Subject subject, Start start, boolean progress, Outbound outbound) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public CompletableFuture<Subscription> read(
      Subject subject, Start start, boolean skipsRemoved, Outbound outbound) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public CompletableFuture<Integer> broadcast(Subject subject, byte[] frame) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public void endAll(BrokerException reason) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public void onApplied(int shard, List<StoredMessage> messages) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public void onReplicaChanged(int shard) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public CompletableFuture<Subscription> follow(Subject subject, long fromId, Outbound outbound) {
    throw new UnsupportedOperationException("metrics only count");
  }

  @Override
  public void onSkippedAhead(int shard) {
    throw new UnsupportedOperationException("metrics only count");
  }
}

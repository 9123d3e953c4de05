package org.raftbroker.engine.subscription;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.raftbroker.message.BrokerException;

/**
 * The subscriptions to one subject that share an event loop. They are woken together, because a
 * hand-off to another thread costs more than sending a message: a hundred subscriptions need at
 * most one hand-off. Thread-safe, unless stated otherwise.
 */
final class LoopSubscriptions {

  private final Executor loop;
  private final Set<Subscription> subscriptions = ConcurrentHashMap.newKeySet();
  private final Runnable drainAll = this::drainAll;
  private final AtomicBoolean drainScheduled = new AtomicBoolean();

  LoopSubscriptions(Executor loop) {
    this.loop = loop;
  }

  /** Returns the mutable set of subscriptions, not a copy. */
  Set<Subscription> all() {
    return subscriptions;
  }

  void wake() {
    if (!drainScheduled.get() && drainScheduled.compareAndSet(false, true)) {
      onLoop(drainAll);
    }
  }

  private void drainAll() {
    // Clear the flag before draining, so that a message that arrives during the drain schedules
    // another task.
    drainScheduled.set(false);
    for (Subscription subscription : subscriptions) {
      subscription.drain();
    }
  }

  /** Sends a progress frame to each client that requested progress frames. */
  void progress() {
    onLoop(() -> progress(false));
  }

  /**
   * Sends the head to the peers that follow the subject. Needed when the head moves without a new
   * message.
   */
  void notifyNodes() {
    onLoop(() -> progress(true));
  }

  private void progress(boolean nodes) {
    for (Subscription subscription : subscriptions) {
      if (subscription.isPeerSubscription() == nodes) {
        subscription.progress();
      }
    }
  }

  void end(BrokerException reason, Predicate<Subscription> which) {
    onLoop(
        () -> {
          for (Subscription subscription : subscriptions) {
            if (which.test(subscription)) {
              subscription.end(reason);
            }
          }
        });
  }

  private void onLoop(Runnable task) {
    try {
      loop.execute(task);
    } catch (RejectedExecutionException e) {
      // The event loop has shut down along with its connections, so there is no client left to
      // notify.
      subscriptions.forEach(Subscription::cancel);
    }
  }
}

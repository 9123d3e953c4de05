package org.raftbroker.engine.subscription;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/**
 * The subscriptions to one subject that share an event loop. They are woken together, because a
 * hand-off to another thread costs more than sending a message: a hundred subscriptions need at
 * most one hand-off. Thread-safe, unless stated otherwise.
 */
final class LoopSubscriptions {
  final Executor loop;

  private final Runnable drainAll = this::drainAll;
  private final AtomicBoolean drainScheduled = new AtomicBoolean();

  // Guarded by "this". The order must not depend on identity hash codes, or a simulation could not
  // be replayed. The copy is null after a change.
  private final Set<Subscription> subscriptions = new LinkedHashSet<>();
  private @Nullable List<Subscription> copy;

  LoopSubscriptions(Executor loop) {
    this.loop = loop;
  }

  synchronized void add(Subscription subscription) {
    subscriptions.add(subscription);
    copy = null;
  }

  /** Removes a subscription, and returns whether none is left. */
  synchronized boolean remove(Subscription subscription) {
    subscriptions.remove(subscription);
    copy = null;
    return subscriptions.isEmpty();
  }

  /** Returns the current subscriptions, oldest first. */
  synchronized List<Subscription> all() {
    if (copy == null) {
      copy = List.copyOf(subscriptions);
    }
    return copy;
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
    for (Subscription subscription : all()) {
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
    for (Subscription subscription : all()) {
      if (subscription.isPeerSubscription() == nodes) {
        subscription.progress();
      }
    }
  }

  void end(BrokerException reason, Predicate<Subscription> which) {
    onLoop(() -> {
      for (Subscription subscription : all()) {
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
      all().forEach(Subscription::cancel);
    }
  }
}

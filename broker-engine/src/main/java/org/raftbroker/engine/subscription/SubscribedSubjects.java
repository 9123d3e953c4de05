package org.raftbroker.engine.subscription;

import java.util.Collection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shards;

/**
 * The subjects that have subscriptions on this node. A subject is added with its first subscription
 * and removed with its last. Thread-safe.
 */
final class SubscribedSubjects {
  private final Shards shards;
  private final TailMemory memory;
  private final Feeds feeds;
  private final Map<Subject, SubscribedSubject> bySubject = new ConcurrentHashMap<>();

  SubscribedSubjects(Shards shards, TailMemory memory, Feeds feeds) {
    this.shards = shards;
    this.memory = memory;
    this.feeds = feeds;
  }

  /**
   * Adds a subscription. After this returns, every message applied to the subject is added to its
   * cache.
   */
  SubscribedSubject join(Subject subject) {
    return bySubject.compute(
        subject,
        (name, there) -> {
          SubscribedSubject subscribed =
              there == null
                  ? new SubscribedSubject(name, shards, new SubjectTail(memory), this, feeds)
                  : there;
          subscribed.members++;
          return subscribed;
        });
  }

  /** Reverts one {@link #join}. */
  void leave(SubscribedSubject subscribed) {
    bySubject.compute(
        subscribed.subject,
        (name, there) -> {
          if (there != subscribed) {
            throw new IllegalStateException("a subscription to " + name + " was removed twice");
          }
          if (--subscribed.members > 0) {
            return subscribed;
          }
          subscribed.close();
          return null;
        });
  }

  @Nullable SubscribedSubject get(Subject subject) {
    return bySubject.get(subject);
  }

  Collection<SubscribedSubject> all() {
    return bySubject.values();
  }
}

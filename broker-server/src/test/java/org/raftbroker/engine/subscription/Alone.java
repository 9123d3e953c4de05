package org.raftbroker.engine.subscription;

/** Stubs for the peer dependencies of delivery, for single-node tests. */
public final class Alone {
  public static final Feeds FEEDS =
      (shard, subject, fromId, follower) -> {
        throw new IllegalStateException("cannot follow " + subject + ": no other node exists");
      };

  private Alone() {}
}

package org.raftbroker.engine.subscription;

/** What delivery needs of other nodes, for a node that is alone. */
public final class Alone {
  public static final Feeds FEEDS =
      (shard, subject, fromId, follower) -> {
        throw new IllegalStateException("cannot follow " + subject + ": no other node exists");
      };

  private Alone() {}
}

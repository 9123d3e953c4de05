package org.raftbroker.raft;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/**
 * Knows where replicas are and what they can read, as far as this node has learned. Any thread;
 * never blocks.
 */
public interface ReplicaDirectory {
  /**
   * Returns the ids of the members that have a replica of a shard, including this node if it has
   * one. The list can change at any time and may be outdated; a member without a replica says so
   * when asked.
   */
  List<String> replicas(int shard);

  /** Returns why commands of a feature level must not be written now; null if they may. */
  default @Nullable BrokerException refusal(int level) {
    return null;
  }

  /** Returns a new list of the members other than {@code selfId} that have a replica of a shard. */
  default List<String> others(int shard, String selfId) {
    List<String> others = new ArrayList<>(replicas(shard));
    others.remove(selfId);
    return others;
  }
}

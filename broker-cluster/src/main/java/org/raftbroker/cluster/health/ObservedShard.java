package org.raftbroker.cluster.health;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a node observes about a shard, with or without a local replica.
 *
 * @param outage why the node cannot serve the shard, as a predicate of "shard N"; null if it can
 * @param isLeaderless whether the node has no contact with a leader
 * @param isBehind whether the node is catching up after startup or an absence
 * @param publishError why the leader rejects publishes; null if it accepts them
 * @param servingVoters the voters with a usable copy; empty unless this node is the leader
 */
public record ObservedShard(
    int number,
    @Nullable String outage,
    boolean isLeaderless,
    boolean isBehind,
    @Nullable String publishError,
    List<String> servingVoters) {
  public ObservedShard {
    servingVoters = List.copyOf(servingVoters);
  }

  public boolean isServed() {
    return outage == null && !isBehind;
  }
}

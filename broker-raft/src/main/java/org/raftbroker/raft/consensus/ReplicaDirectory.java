package org.raftbroker.raft.consensus;

import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Reason;

/**
 * This node's view of replica locations and of the feature level that the replicas support.
 * Thread-safe; never blocks.
 */
public interface ReplicaDirectory {
  /**
   * Returns the IDs of the members that have a replica of a shard, including this node if it has
   * one. The list can change at any time and may be outdated; a member without a replica rejects
   * requests for the shard.
   */
  List<String> replicas(int shard);

  /**
   * Returns an error if commands of the given feature level cannot be written now, or null
   * otherwise.
   */
  default @Nullable BrokerException rejection(int level) {
    return null;
  }

  /**
   * Returns whether the cluster still operates below a feature level, because its upgrade has not
   * been finalized completely. A new or restored cluster has no earlier level to operate at.
   */
  default boolean awaitsUpgradeTo(int level) {
    BrokerException tooNew = rejection(level);
    return tooNew != null
        && (tooNew.reason() == Reason.LEVEL_TOO_LOW || rejection(FeatureLevel.FIRST + 1) == null);
  }

  /**
   * Returns the feature level at which a new log starts, which all members support. Empty until
   * this node has learned it.
   */
  default OptionalInt initialLevel() {
    return OptionalInt.of(FeatureLevel.FIRST);
  }

  /** Returns a new list of the members other than {@code selfId} that have a replica of a shard. */
  default List<String> others(int shard, String selfId) {
    List<String> others = new ArrayList<>(replicas(shard));
    others.remove(selfId);
    return others;
  }
}

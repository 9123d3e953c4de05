package org.raftbroker.raft.apply;

import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.log.LogRaiseLevel;
import org.raftbroker.proto.log.LogReplaceClusterMap;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.VersionedMap;

/** Replaces the cluster map and raises the feature level for one entry. */
final class ClusterRules {
  int nextLevel;
  @Nullable VersionedMap clusterMap;

  private final ShardView view;

  ClusterRules(ShardView view) {
    this.view = view;
    this.nextLevel = view.level();
  }

  Outcome replace(LogReplaceClusterMap replace) {
    long version = clusterMap == null ? view.clusterMap().version() : clusterMap.version();
    if (replace.getBasedOnVersion() != version) {
      return Outcome.NOT_DONE;
    }
    clusterMap = new VersionedMap(version + 1, replace.getMap().asReadOnlyByteBuffer());
    return Outcome.of(version + 1);
  }

  Outcome raise(LogRaiseLevel raise) {
    nextLevel = Math.max(nextLevel, raise.getLevel());
    return Outcome.of(nextLevel);
  }
}

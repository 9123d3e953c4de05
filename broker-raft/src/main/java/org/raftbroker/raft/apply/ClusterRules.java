package org.raftbroker.raft.apply;

import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.command.Command.RaiseLevel;
import org.raftbroker.raft.command.Command.ReplaceClusterMap;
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

  Outcome replace(ReplaceClusterMap replace) {
    long version = clusterMap == null ? view.clusterMap().version() : clusterMap.version();
    if (replace.basedOnVersion() != version) {
      return Outcome.NOT_DONE;
    }
    clusterMap = new VersionedMap(version + 1, replace.map().asReadOnlyByteBuffer());
    return Outcome.of(version + 1);
  }

  Outcome raise(RaiseLevel raise) {
    nextLevel = Math.max(nextLevel, raise.level());
    return Outcome.of(nextLevel);
  }
}

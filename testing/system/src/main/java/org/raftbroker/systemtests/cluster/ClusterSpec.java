package org.raftbroker.systemtests.cluster;

/**
 * The size and the settings of a cluster.
 *
 * @param nodes number of nodes
 * @param shards number of Raft groups
 * @param settings additional sections of the configuration file, in YAML; empty for the defaults
 */
public record ClusterSpec(int nodes, int shards, String settings) {
  public static final ClusterSpec DEFAULT = new ClusterSpec(3, 3, "");

  public ClusterSpec withSettings(String sections) {
    return new ClusterSpec(nodes, shards, sections);
  }

  /** Returns the replication factor: three, unless the cluster has fewer nodes. */
  int replicas() {
    return Math.min(3, nodes);
  }
}

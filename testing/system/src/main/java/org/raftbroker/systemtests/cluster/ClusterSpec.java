package org.raftbroker.systemtests.cluster;

/**
 * The size and the settings of a cluster.
 *
 * @param nodes number of initial members
 * @param replicas the replication factor
 * @param shards number of Raft groups
 * @param settings additional sections of the configuration file, in YAML; empty for the defaults
 */
public record ClusterSpec(int nodes, int replicas, int shards, String settings) {
  public static final ClusterSpec DEFAULT = new ClusterSpec(3, 3, "");

  /** Uses three replicas, unless the cluster has fewer nodes. */
  public ClusterSpec(int nodes, int shards, String settings) {
    this(nodes, Math.min(3, nodes), shards, settings);
  }

  public ClusterSpec withSettings(String sections) {
    return new ClusterSpec(nodes, replicas, shards, sections);
  }
}

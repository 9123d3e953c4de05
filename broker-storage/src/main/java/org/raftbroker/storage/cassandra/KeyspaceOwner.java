package org.raftbroker.storage.cassandra;

/**
 * What the cluster expects of its keyspace.
 *
 * @param archiveId ties the log, the keyspace and the catalog together
 * @param localCopies how many replicas each shard has
 */
public record KeyspaceOwner(String archiveId, Claim claim, int localCopies) {
  /** How far the cluster has come in claiming the keyspace. */
  public enum Claim {
    /** The node does not know the keyspace to be its cluster's yet, and must not use it. */
    PENDING,
    /** Below feature level 3, a keyspace need not name its owner. */
    OPTIONAL,
    /** The keyspace must name this owner. */
    RECORDED
  }
}

package org.raftbroker.storage.cassandra;

/**
 * The expected ownership and replication of the cluster's keyspace.
 *
 * @param archiveId ties the log, the keyspace and the catalog together
 * @param localCopies how many replicas each shard has
 */
public record KeyspaceOwner(String archiveId, Claim claim, int localCopies) {
  /** The state of the cluster's claim on the keyspace. */
  public enum Claim {
    /** The node has not yet confirmed that its cluster owns the keyspace, and must not use it. */
    PENDING,
    /** Below feature level 3, a keyspace need not name its owner. */
    OPTIONAL,
    /** The keyspace must name this owner. */
    RECORDED
  }
}

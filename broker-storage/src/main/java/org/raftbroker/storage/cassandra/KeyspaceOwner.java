package org.raftbroker.storage.cassandra;

/**
 * The expected ownership and replication of the cluster's keyspace.
 *
 * @param archiveId the ID shared by the cluster's log, keyspace and catalog
 * @param localCopies how many replicas each shard has
 */
public record KeyspaceOwner(String archiveId, Claim claim, int localCopies) {
  /** The state of the cluster's claim on the keyspace. */
  public enum Claim {
    /** The node has not yet confirmed that its cluster owns the keyspace, and must not use it. */
    PENDING,
    /** The keyspace may have no recorded owner, which is allowed below feature level 3. */
    OPTIONAL,
    /** This cluster must be recorded as the keyspace's owner. */
    RECORDED
  }
}

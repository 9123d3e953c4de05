package org.raftbroker.cluster.leadership;

/** Whether a follower's disk has room for a snapshot. */
public enum SnapshotFit {
  /** The snapshot fits beside the follower's old replica. */
  BESIDE,
  /** The snapshot fits only after the old replica has been deleted. */
  INSTEAD,
  /** The snapshot does not fit, or must wait for the snapshots of other shards. */
  NONE;

  /**
   * Judges a follower's disk.
   *
   * @param missingBytes the part of the snapshot that the follower has yet to receive
   * @param incomingBytes what the follower's node has yet to receive for other shards
   * @param replicaBytes the space that deleting the follower's replica would free
   * @param copyBytes the space without which a new replica does not start
   */
  public static SnapshotFit of(
      Health disk, long missingBytes, long incomingBytes, long replicaBytes, long copyBytes) {
    if (missingBytes + incomingBytes
        <= Health.snapshotRoomBytes(disk.freeBytes(), disk.reserveBytes())) {
      return BESIDE;
    }
    // The other shards free their old replicas when their snapshots are complete.
    return incomingBytes == 0 && copyBytes <= disk.usableBytes() + replicaBytes ? INSTEAD : NONE;
  }
}

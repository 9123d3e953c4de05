package org.raftbroker.raft.placement;

/**
 * A member, as recorded in the cluster map.
 *
 * @param grpc address for clients and peers, as {@code host:port}
 * @param raft address for Raft, between replicas of shards
 * @param http address of metrics and health
 * @param disk name of its data directory; a member that lost its disk has another one
 * @param version of the program that it last ran; empty until it has registered
 * @param supportedLevel the highest feature level of that program; 0 until it has registered
 * @param hasArchive whether that program was configured for the archive
 */
public record ClusterMember(
    String id,
    String grpc,
    String raft,
    String http,
    String disk,
    State state,
    String version,
    int supportedLevel,
    boolean hasArchive) {

  /** What a member may do. */
  public enum State {
    ACTIVE,
    /** Its replicas move away; it stays a member without replicas. */
    DRAINING,
    /** Its replicas move away; then it is removed from the map. */
    LEAVING
  }

  /** Creates a member that has not registered yet. */
  public ClusterMember(String id, String grpc, String raft, String http, String disk, State state) {
    this(id, grpc, raft, http, disk, state, "", 0, false);
  }

  public ClusterMember withProgram(String newVersion, int newLevel) {
    return new ClusterMember(id, grpc, raft, http, disk, state, newVersion, newLevel, hasArchive);
  }

  public ClusterMember withArchive(boolean isEnabled) {
    return new ClusterMember(id, grpc, raft, http, disk, state, version, supportedLevel, isEnabled);
  }

  public ClusterMember withState(State changed) {
    return new ClusterMember(
        id, grpc, raft, http, disk, changed, version, supportedLevel, hasArchive);
  }
}

package org.raftbroker.raft.placement;

/**
 * A member, as recorded in the cluster map.
 *
 * @param grpc address for clients and peers, as {@code host:port}
 * @param raft address for Raft traffic
 * @param http address of the metrics and health endpoints
 * @param disk the random identifier of its data directory, which changes when the member loses its
 *     disk
 * @param version the version of the binary that it last ran; empty until it has registered
 * @param supportedLevel the highest feature level of that binary; 0 until it has registered
 * @param hasArchive whether that binary had archiving enabled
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

  /** A member's lifecycle state. */
  public enum State {
    ACTIVE,
    /** The member's replicas are moved away, but it remains in the cluster. */
    DRAINING,
    /** The member's replicas are moved away, and it is then removed from the map. */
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

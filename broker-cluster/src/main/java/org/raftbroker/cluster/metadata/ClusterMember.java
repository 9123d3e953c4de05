package org.raftbroker.cluster.metadata;

/** A member, as recorded in the cluster map. Immutable. */
public record ClusterMember(org.raftbroker.proto.cluster.ClusterMember proto) {

  /** A member's lifecycle state. */
  public enum State {
    ACTIVE,
    /** The member's replicas are moved away, but it remains in the cluster. */
    DRAINING,
    /** The member's replicas are moved away, and it is then removed from the map. */
    LEAVING;

    private org.raftbroker.proto.cluster.ClusterMember.State toProto() {
      return org.raftbroker.proto.cluster.ClusterMember.State.valueOf(name());
    }
  }

  public ClusterMember {
    if (proto.getState() == org.raftbroker.proto.cluster.ClusterMember.State.UNRECOGNIZED) {
      throw new IllegalStateException(
          "the cluster map was written by a newer version; start this node with that version");
    }
  }

  /** Creates a member that has not registered yet. Addresses have the form {@code host:port}. */
  public ClusterMember(String id, String grpc, String raft, String http, String disk, State state) {
    this(
        org.raftbroker.proto.cluster.ClusterMember.newBuilder()
            .setId(id)
            .setGrpcAddress(grpc)
            .setRaftAddress(raft)
            .setHttpAddress(http)
            .setDisk(disk)
            .setState(state.toProto())
            .build());
  }

  public String id() {
    return proto.getId();
  }

  public String grpc() {
    return proto.getGrpcAddress();
  }

  public String raft() {
    return proto.getRaftAddress();
  }

  public String http() {
    return proto.getHttpAddress();
  }

  /** Returns the random ID of the data directory, which changes when the member loses its disk. */
  public String disk() {
    return proto.getDisk();
  }

  public State state() {
    return State.valueOf(proto.getState().name());
  }

  /** Returns the version that the member last ran; empty until it has registered. */
  public String version() {
    return proto.getVersion();
  }

  /** Returns the highest feature level of that version; 0 until the member has registered. */
  public int supportedLevel() {
    return proto.getSupportedLevel();
  }

  /** Returns whether the member last ran with archiving enabled. */
  public boolean hasArchive() {
    return proto.getHasArchive();
  }

  /** Returns the member's availability zone; empty if it is unknown. */
  public String zone() {
    return proto.getZone();
  }

  /** Returns the memory that the member may use; 0 if it is unknown. */
  public long memoryBytes() {
    return proto.getMemoryBytes();
  }

  public ClusterMember withZone(String zone) {
    return new ClusterMember(proto.toBuilder().setZone(zone).build());
  }

  public ClusterMember withMemoryBytes(long bytes) {
    return new ClusterMember(proto.toBuilder().setMemoryBytes(bytes).build());
  }

  public ClusterMember withProgram(String version, int level) {
    return new ClusterMember(
        proto.toBuilder().setVersion(version).setSupportedLevel(level).build());
  }

  public ClusterMember withArchive(boolean isEnabled) {
    return new ClusterMember(proto.toBuilder().setHasArchive(isEnabled).build());
  }

  public ClusterMember withState(State state) {
    return new ClusterMember(proto.toBuilder().setState(state.toProto()).build());
  }
}

package org.raftbroker.raft;

import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.read.LocalReplica;
import org.raftbroker.raft.read.OtherReplicas;
import org.raftbroker.raft.write.LeaderSearch;

/** What this node knows about a shard's leader and about its own replica. Thread-safe. */
public final class ShardStatus {
  private static final long IDLE_PROBE_MILLIS = 900;

  private final int number;
  private final ReplicatedLog log;
  private final RaftReplica replica;
  private final LocalReplica local;
  private final OtherReplicas others;
  private final LeaderSearch leaders;
  private final long leaderlessTimeoutMillis;
  private final long stallMillis;

  ShardStatus(
      int number,
      ReplicatedLog log,
      RaftReplica replica,
      LocalReplica local,
      OtherReplicas others,
      LeaderSearch leaders,
      long leaderlessTimeoutMillis,
      long stallMillis) {
    this.number = number;
    this.log = log;
    this.replica = replica;
    this.local = local;
    this.others = others;
    this.leaders = leaders;
    this.leaderlessTimeoutMillis = leaderlessTimeoutMillis;
    this.stallMillis = stallMillis;
  }

  /** Returns whether this node's replica is the leader and accepts entries. */
  public boolean leads() {
    return leaders.leads();
  }

  /** Returns the Raft term in which this node's replica leads, or empty if it is not the leader. */
  public OptionalLong leadingTerm() {
    RaftState state = leads() ? local.raftState().exceptionally(stopped -> null).join() : null;
    return state != null && state.leads() ? OptionalLong.of(state.term()) : OptionalLong.empty();
  }

  /** Returns the shard leader known to this node, or null if there is none. */
  public @Nullable String leaderId() {
    return leaders.leaderHint();
  }

  /** Returns whether this node's replica is serving and knows a leader. */
  public boolean hasLeaderContact() {
    return replica.serves() && log.leaderId() != null;
  }

  /** Returns whether a local replica is serving reads. */
  public boolean servesLocally() {
    return replica.serves();
  }

  /** Returns whether another node is known to have a replica. */
  public boolean servesRemotely() {
    return others.exist();
  }

  /**
   * Returns the status of the local replica. The role is {@code ABSENT} if this node has no
   * replica.
   */
  public ReplicaStatus replica() {
    ReplicaStatus status = replica.status();
    return status.isAbsent() ? ReplicaStatus.absent(number, leaders.knownLeader()) : status;
  }

  /** Returns whether requests should keep waiting for a leader to be elected, rather than fail. */
  public boolean toleratesElection() {
    return replica.serves() && log.leaderlessMillis() <= leaderlessTimeoutMillis;
  }

  /** Returns whether this node has no contact with a shard leader. Does not access the disk. */
  public boolean isLeaderless() {
    return log.leaderId() == null
        && (replica.serves() || leaders.knownLeader() == null || !reachesLeader());
  }

  /** Returns whether the leader responds to this node's probes within the stall time. */
  public boolean reachesLeader() {
    return leaders.leads() || leaders.silentMillis() < stallMillis;
  }

  /**
   * Returns why clients should prefer another node even though the replica is in service and a
   * leader may be known, or null if there is no such reason. Does not access the disk.
   */
  public @Nullable String impairment() {
    String own = replica.impairment();
    return own != null || reachesLeader() || leaders.leaderHint() == null
        ? own
        : "has a leader that is not responding to this node on its gRPC port";
  }

  /**
   * Returns whether the local disk is so full that its remaining reserved space must be saved for a
   * purge.
   */
  public boolean isNearlyFull() {
    return replica.isNearlyFull();
  }

  /**
   * Probes whether the leader would accept a publish from this node. Must be called periodically.
   */
  public void probeLeader() {
    leaders.probe(IDLE_PROBE_MILLIS);
  }

  /**
   * Verifies in the background that a member is still the leader. Only needed on a node without a
   * replica, because a replica detects leader changes itself.
   */
  public void verifyLeader(String memberId) {
    if (!replica.serves()) {
      leaders.verify(memberId);
    }
  }
}

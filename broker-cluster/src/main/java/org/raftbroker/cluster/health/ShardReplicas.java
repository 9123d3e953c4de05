package org.raftbroker.cluster.health;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.admin.Replica;

/**
 * The replicas of one shard: where they are, where they should be, and which ones are moving. Has
 * no side effects.
 *
 * @param wanted IDs of the members that should have a replica; empty if unknown
 * @param replicas the replicas that the members reported, in member order
 * @param responding IDs of the members that responded
 */
public record ShardReplicas(
    int number, List<String> wanted, List<Placed> replicas, Set<String> responding) {
  private static final Set<Replica.Role> VOTING =
      Set.of(Replica.Role.LEADER, Replica.Role.FOLLOWER, Replica.Role.CANDIDATE);

  public record Placed(String memberId, Replica replica) {}

  /**
   * A replica that is being added. Its lag is measured in log entries, and is null if the replica
   * does not exist yet.
   */
  public record Arrival(String memberId, @Nullable Long behind) {}

  public ShardReplicas {
    wanted = List.copyOf(wanted);
    replicas = List.copyOf(replicas);
    responding = Set.copyOf(responding);
  }

  public Optional<Placed> at(String memberId) {
    return replicas.stream().filter(placed -> placed.memberId().equals(memberId)).findFirst();
  }

  /** Returns whether the member has a voting replica. */
  public boolean votes(String memberId) {
    return at(memberId).filter(placed -> VOTING.contains(placed.replica().getRole())).isPresent();
  }

  /** Returns the leader. If several replicas claim to lead, the one with the highest term wins. */
  public Optional<Placed> leader() {
    return replicas.stream()
        .filter(placed -> placed.replica().getRole() == Replica.Role.LEADER)
        .max(Comparator.comparingLong(placed -> placed.replica().getTerm()));
  }

  /**
   * Returns the voters according to the most up-to-date replica. Falls back to the placement if no
   * replica reports its voters.
   */
  List<String> voters() {
    return replicas.stream()
        .map(Placed::replica)
        .filter(replica -> replica.getVotersCount() > 0)
        .max(Comparator.comparingLong(Replica::getCommitIndex))
        .<List<String>>map(Replica::getVotersList)
        .orElse(wanted);
  }

  /** Returns the number of committed log entries that the replica has not applied yet. */
  public long lag(Placed placed) {
    long committed =
        replicas.stream().mapToLong(other -> other.replica().getCommitIndex()).max().orElse(0);
    return Math.max(0, committed - placed.replica().getAppliedIndex());
  }

  /** Returns the replicas that are assigned to reachable members but are not voters yet. */
  public List<Arrival> arriving() {
    List<Arrival> arriving = new ArrayList<>();
    for (String id : wanted) {
      Placed placed = at(id).orElse(null);
      if (placed == null) {
        // Skip members that did not respond, because their replicas are unknown.
        if (responding.contains(id)) {
          arriving.add(new Arrival(id, null));
        }
      } else if (placed.replica().getRole() == Replica.Role.LEARNER) {
        arriving.add(new Arrival(id, lag(placed)));
      }
    }
    return arriving;
  }

  /**
   * Returns the IDs of members that still host a replica but are no longer assigned to the shard;
   * empty if the placement is unknown.
   */
  public List<String> leaving() {
    return wanted.isEmpty()
        ? List.of()
        : replicas.stream().map(Placed::memberId).filter(id -> !wanted.contains(id)).toList();
  }

  public boolean isMoving() {
    return !arriving().isEmpty() || !leaving().isEmpty();
  }

  /**
   * Returns whether a replica is being added or removed; false if a replica is merely missing. A
   * new replica starts as a learner, and the old replica is removed only after the new replica has
   * caught up.
   */
  boolean hasStartedMoving() {
    return !leaving().isEmpty()
        || arriving().stream().anyMatch(arrival -> arrival.behind() != null);
  }
}

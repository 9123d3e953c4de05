package org.raftbroker.simulation.control;

import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;

/**
 * A model of a shard's Raft group, with learners and joint consensus. A log is just a range of
 * indexes, and entries are appended only when they can be committed.
 */
final class ModelGroup {
  /** Like Ratis, the model promotes a learner that is this close to the leader. */
  private static final long PROMOTION_GAP = 1_000;

  final int shard;
  private final ModelCluster cluster;
  private final World world;

  /** The followers whose log sender has died. */
  private final Set<String> forgotten = new TreeSet<>();

  List<String> voters;

  /** The new voters during joint consensus; otherwise equal to {@link #voters}. */
  List<String> nextVoters;

  @Nullable ModelReplica leader;
  long term;
  long committedIndex;

  /** The last entry that was committed before the current term. */
  long electedIndex;

  /** The index before which a leader has lacked entries because of a full disk or a snapshot. */
  long gapIndex;

  /** What a leader that was deposed before the last membership change would report. */
  @Nullable RaftMembership outdated;

  private @Nullable String learner;

  ModelGroup(ModelCluster cluster, int shard, List<String> voters, long committedIndex) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.shard = shard;
    this.voters = voters.stream().sorted().toList();
    this.nextVoters = this.voters;
    this.committedIndex = committedIndex;
  }

  boolean isVoter(String id) {
    return voters.contains(id) || nextVoters.contains(id);
  }

  boolean hasQuorum(Predicate<ModelReplica> counts) {
    return Stream.of(voters, nextVoters)
        .allMatch(ids -> 2 * ids.stream().map(this::replica).filter(counts).count() > ids.size());
  }

  ModelReplica replica(String id) {
    return cluster.node(id).replica(shard);
  }

  /** Returns the replicas that receive the leader's entries, including the leader. */
  List<ModelReplica> connected() {
    return cluster.nodes.stream()
        .map(node -> node.replica(shard))
        .filter(this::isConnected)
        .toList();
  }

  private boolean isConnected(ModelReplica replica) {
    String id = replica.node.id;
    return leader != null
        && replica.responds()
        && leader.node.reaches(replica.node)
        && (isVoter(id) || id.equals(learner))
        && !forgotten.contains(id);
  }

  @Nullable RaftMembership describe() {
    return leader == null
        ? null
        : new RaftMembership(
            leader.node.id,
            nextVoters,
            !voters.equals(nextVoters),
            Stream.ofNullable(learner).toList(),
            committedIndex);
  }

  void tick() {
    if (leader != null
        && (!isConnected(leader) || leader.suspendsHeartbeats() || !hasQuorum(this::isConnected))) {
      setLeader(null);
    }
    if (leader == null) {
      if (world.chance(0.2)) {
        elect();
      }
      return;
    }
    List<ModelReplica> connected = connected();
    long previous = committedIndex;
    ModelLog leaderLog = leader.log;
    ShardHealth health = leader.shardHealth();
    leader.followers().forEach(follower -> follower.log.poll(leaderLog, health));
    connected.forEach(replica -> replica.receive(previous));
    if (hasQuorum(
        replica ->
            isConnected(replica)
                && replica.lastIndex == previous
                && replica.log.acceptsEntries()
                && !replica.node.isStalled())) {
      committedIndex += 1 + world.random.nextInt(cluster.entriesPerTick);
      connected.stream()
          .filter(replica -> replica.lastIndex == previous)
          .forEach(replica -> replica.receive(committedIndex));
      voters = nextVoters;
    }
    promoteLearner();
  }

  /**
   * Elects a random candidate, if it is the most up-to-date replica of a quorum that it reaches.
   */
  private void elect() {
    List<ModelReplica> electors =
        cluster.nodes.stream()
            .filter(node -> isVoter(node.id) && !node.isStalled() && world.chance(0.8))
            .map(node -> node.replica(shard))
            .filter(ModelReplica::responds)
            .toList();
    List<ModelReplica> winners =
        electors.stream()
            .filter(candidate ->
                hasQuorum(voter ->
                    electors.contains(voter)
                        && candidate.canAsk(voter)
                        && voter.lastIndex <= candidate.lastIndex))
            .toList();
    if (!winners.isEmpty()) {
      ModelReplica winner = world.anyOf(winners);
      Violation.unless(winner.lastIndex == committedIndex, "a committed entry is lost", shard);
      setLeader(winner);
    }
  }

  void setLeader(@Nullable ModelReplica next) {
    world.trace("shard", shard, "leader", String.valueOf(next));
    leader = next;
    term++;
    electedIndex = committedIndex;
    learner = null;
    forgotten.clear();
  }

  /**
   * Returns whether the leader stepped down. Like Ratis, the model rejects a transfer during a
   * membership change or a stall.
   */
  boolean transfer(String id) {
    boolean succeeds =
        isStable()
            && leader != null
            && !leader.node.isStalled()
            && isConnected(replica(id))
            && replica(id).lastIndex == committedIndex;
    if (succeeds && !hasQuorum(replica(id)::canAsk)) {
      // The successor's new term deposes the leader, but the successor gets too few votes.
      replica(id).loseElection();
      setLeader(null);
    } else if (succeeds) {
      setLeader(replica(id));
    }
    return succeeds;
  }

  private boolean isStable() {
    return leader != null && learner == null && voters.equals(nextVoters);
  }

  void add(String id) {
    if (isStable() && !isVoter(id)) {
      learner = id;
      forgotten.remove(id);
    }
  }

  private void promoteLearner() {
    if (learner == null || !isConnected(replica(learner))) {
      learner = null;
      return;
    }
    boolean senderDies = world.chance(0.002);
    if (senderDies || committedIndex - replica(learner).lastIndex < PROMOTION_GAP) {
      if (senderDies) {
        forgotten.add(learner);
      }
      change(Stream.concat(voters.stream(), Stream.of(learner)).toList());
      learner = null;
    }
  }

  boolean retain(RaftMembership expected, List<String> kept) {
    boolean succeeds = isStable() && voters.equals(expected.voters());
    if (succeeds) {
      change(kept);
    }
    return succeeds;
  }

  private void change(List<String> next) {
    outdated = describe();
    nextVoters = next.stream().sorted().toList();
    world.trace("shard", shard, "voters", voters, "->", nextVoters);
  }
}

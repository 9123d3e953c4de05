package org.raftbroker.raft;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.raft.write.WriteContexts;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.time.Scheduler;

/**
 * Node n1's replica of a {@link ReplicatedShard}, without Raft or threads. A test sets what the
 * node knows about itself and the cluster. By default, it leads and commits immediately.
 */
public final class ManualReplica implements ReplicatedLog, RaftReplica, ReplicaDirectory, Peers {
  public final ReplicatedShard shard;

  public @Nullable String leaderId = "n1";
  public boolean isServing = true;
  public @Nullable String problem;
  public @Nullable BrokerException diskFull;
  public int clusterLevel = FeatureLevel.supported();
  public int initialLevel = FeatureLevel.FIRST;

  /** The shard on node n2, if that node has a replica. */
  public @Nullable ReplicatedShard peer;

  /** New entries are applied when this future completes. */
  public CompletableFuture<Boolean> quorum = completedFuture(true);

  /** Completes when the replica has applied the commit index. */
  public CompletableFuture<Void> caughtUp = completedFuture(null);

  private final TestStore store;

  public ManualReplica(
      int number, TestStore store, Scheduler timer, @Nullable SharedArchive archive) {
    this(number, store, store.reader(), timer, archive);
  }

  public ManualReplica(
      int number,
      TestStore store,
      ShardReader reader,
      Scheduler timer,
      @Nullable SharedArchive archive) {
    this.store = store;
    var shared =
        new ReplicatedShard.Context(
            "n1",
            GroupCommitConfig.DEFAULT,
            this,
            WriteContexts.UNOBSERVED,
            timer,
            timer,
            () -> store.nowMillis,
            5_000,
            archive,
            this);
    shard = new ReplicatedShard(number, this, reader, this, shared);
  }

  @Override
  public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
    return quorum.thenApply(reached -> store.apply(submissions).outcomes());
  }

  @Override
  public boolean leads() {
    return "n1".equals(leaderId);
  }

  @Override
  public @Nullable String leaderId() {
    return leaderId;
  }

  @Override
  public long leaderlessMillis() {
    return 0;
  }

  @Override
  public RaftState raftState() {
    return new RaftState(1, leads(), store.appliedIndex(), Set.of("n1"), Set.of());
  }

  @Override
  public CompletableFuture<Void> applied(long index) {
    return caughtUp;
  }

  @Override
  public @Nullable String problem() {
    return problem;
  }

  @Override
  public boolean serves() {
    return isServing;
  }

  @Override
  public ReplicaStatus status() {
    throw new UnsupportedOperationException("writes do not need the status");
  }

  @Override
  public @Nullable String impairment() {
    return null;
  }

  @Override
  public @Nullable BrokerException diskFull() {
    return diskFull;
  }

  @Override
  public boolean isNearlyFull() {
    return false;
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    throw new UnsupportedOperationException("the test chooses the leader");
  }

  @Override
  public List<String> replicas(int number) {
    return peer == null ? List.of("n1") : List.of("n1", "n2");
  }

  @Override
  public @Nullable BrokerException rejection(int level) {
    return level > clusterLevel ? FeatureLevel.tooLow(level, clusterLevel) : null;
  }

  @Override
  public OptionalInt initialLevel() {
    return OptionalInt.of(initialLevel);
  }

  @Override
  public CompletableFuture<List<Outcome>> forward(
      String memberId, int number, List<Submission> submissions) {
    return requireNonNull(peer).writer().submitForwarded(submissions);
  }

  @Override
  public ShardQueries replica(String memberId, int number) {
    return requireNonNull(peer).local();
  }
}

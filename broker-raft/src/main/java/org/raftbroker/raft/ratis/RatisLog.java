package org.raftbroker.raft.ratis;

import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;

/**
 * A shard's log in this node's Ratis server. Entries go directly to the server's own division,
 * because Ratis' client would halve the throughput and add a millisecond.
 */
final class RatisLog implements ReplicatedLog {
  private final RatisReplica replica;
  private final LongSupplier stampMillis;
  private final Executor responses;

  // When leaderlessMillis() first saw that there is no leader, or 0 if a leader is known.
  private volatile long leaderlessSinceNanos;

  /**
   * @param responses the executor that completes failed proposals. Ratis fails proposals while
   *     holding the locks used for leader step-down. A callback that immediately proposes another
   *     entry needs the same locks, and would deadlock on the Ratis thread. Successful proposals
   *     complete on the apply thread, which holds no lock
   */
  RatisLog(RatisReplica replica, LongSupplier stampMillis, Executor responses) {
    this.replica = replica;
    this.stampMillis = stampMillis;
    this.responses = responses;
    this.leaderlessSinceNanos = now();
  }

  @Override
  public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
    Proposal proposal;
    try {
      proposal = Proposal.of(stampMillis.getAsLong(), submissions);
    } catch (IllegalStateException e) {
      return CompletableFuture.failedFuture(e); // the time is not known yet
    }
    return replica
        .group
        .propose(proposal)
        .exceptionallyComposeAsync(CompletableFuture::failedFuture, responses)
        .thenApply(message -> {
          if (message instanceof Outcomes outcomes) {
            return outcomes.list();
          }
          throw new IllegalStateException("an entry was applied without outcomes: " + message);
        });
  }

  /**
   * Returns a consistent view of the Raft state, even during an election. Consistency relies on the
   * term: within one term the leader is fixed, and only that leader changes the voters.
   */
  @Override
  public RaftState raftState() {
    RaftServer.Division division = replica.group.running();
    if (division == null || !replica.isIntact()) {
      throw new BrokerException(
          Reason.REPLICA_UNAVAILABLE, "this replica is not serving; retry on another node");
    }
    DivisionInfo info = division.getInfo();
    long term = info.getCurrentTerm();
    boolean leads = info.isLeaderReady();
    // Read the commit index after the leadership check, so that it covers everything that earlier
    // leaders committed.
    long committed = division.getRaftLog().getLastCommittedIndex();
    RaftConfiguration voters = division.getRaftConf();
    long termSince = info.getCurrentTerm();
    return new RaftState(
        termSince,
        leads && termSince == term,
        committed,
        ids(voters.getCurrentPeers()),
        ids(voters.getPreviousPeers()));
  }

  private static Set<String> ids(Collection<RaftPeer> peers) {
    return peers.stream().map(peer -> peer.getId().toString()).collect(Collectors.toSet());
  }

  @Override
  public CompletableFuture<Void> applied(long index) {
    return replica.progress.await(index);
  }

  @Override
  public boolean leads() {
    return replica.group.leads();
  }

  @Override
  public @Nullable String leaderId() {
    return replica.group.leaderId();
  }

  @Override
  public long leaderlessMillis() {
    if (leaderId() != null) {
      leaderlessSinceNanos = 0;
      return 0;
    }
    long since = leaderlessSinceNanos;
    if (since == 0) {
      leaderlessSinceNanos = now();
      return 0;
    }
    return TimeUnit.NANOSECONDS.toMillis(now() - since);
  }

  /** Returns the current time. Never returns 0, which is the sentinel for "a leader is known". */
  private static long now() {
    return System.nanoTime() | 1;
  }

  @Override
  public @Nullable String problem() {
    return replica.problem();
  }
}

package org.raftbroker.raft.write;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;

/** Tests a node without a replica of shard 7, whose replicas are on n1, n2 and n3. */
final class LeaderSearchTest {
  private static final int SHARD = 7;

  private final Map<String, RuntimeException> rejectionByMember = new HashMap<>();
  private final List<String> asked = new ArrayList<>();
  private List<String> replicas = List.of("n1", "n2", "n3");
  private boolean serves;
  private long nowNanos = 1;
  private final OwnLog own = new OwnLog();
  private final Forwarder peers = this::forward;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final LeaderSearch search =
      new LeaderSearch(
          SHARD,
          own,
          () -> serves,
          WriteContexts.of("n4", GroupCommitConfig.DEFAULT, peers, shard -> replicas, timer, 5_000),
          () -> nowNanos);

  @AfterEach
  void stop() {
    timer.shutdownNow();
  }

  @Test
  void treatsMemberThatAcceptedLastSubmissionAsLeader() {
    send("n2");

    assertThat(search.leaderId()).isEqualTo("n2");
    assertThat(search.knownLeader()).isEqualTo("n2");
    assertThat(search.leaderlessMillis()).isZero();
  }

  @Test
  void followsLeaderHintFromNonLeader() {
    rejectionByMember.put("n1", new NotLeaderException(SHARD, "n3"));

    send(search.leaderId());

    assertThat(search.leaderId()).isEqualTo("n3");
    assertThat(search.leaderlessMillis()).isZero();
  }

  @Test
  void triesReplicasInTurnWithoutALeaderHint() {
    rejectAll();

    for (int i = 0; i < 6; i++) {
      send(search.leaderId());
    }

    assertThat(asked.subList(0, 3)).containsExactly("n1", "n2", "n3");
    assertThat(asked.subList(3, 6)).containsExactlyInAnyOrder("n1", "n2", "n3");
  }

  @Test
  void ignoresStaleHintToDeadLeader() {
    send("n3");
    rejectionByMember.put("n3", gone());
    rejectionByMember.put("n1", new NotLeaderException(SHARD, "n3"));

    send(search.leaderId());
    send(search.leaderId());

    assertThat(search.leaderId()).isEqualTo("n2");
  }

  /** Two nodes can redirect to each other after the shard has moved away from both. */
  @Test
  void breaksRedirectLoopBetweenTwoMembers() {
    rejectionByMember.put("n1", new NotLeaderException(SHARD, "n2"));
    rejectionByMember.put("n2", new NotLeaderException(SHARD, "n1"));

    send(search.leaderId());
    send(search.leaderId());

    assertThat(search.leaderId()).isEqualTo("n3");
  }

  @Test
  void reportsLeaderlessOnlyAfterAllReplicasDenyLeadership() {
    rejectAll();

    send("n1");
    passMillis(10_000);
    assertThat(search.leaderlessMillis()).isZero();
    send("n2");
    send("n3");
    passMillis(100);
    assertThat(search.leaderlessMillis()).isEqualTo(100);
  }

  /** An hour-old failure followed by a new failure must not count as an hour without a leader. */
  @Test
  void staleRejectionsDoNotCountTowardsLeaderlessTime() {
    rejectionByMember.put("n1", gone());
    send("n1");
    passMillis(3_600_000);
    rejectAll();
    send("n2");
    send("n3");

    assertThat(search.leaderlessMillis()).isZero();
  }

  @Test
  void pollsAllReplicasUntilALeaderAccepts() {
    rejectAll();
    replicas.forEach(this::send);
    asked.clear();
    passMillis(1_000);

    assertThat(search.leaderlessMillis()).isEqualTo(1_000);
    assertThat(search.leaderlessMillis()).isEqualTo(1_000);
    assertThat(asked).containsExactly("n1", "n2", "n3");
    rejectionByMember.remove("n2");
    passMillis(1_000);
    assertThat(search.leaderlessMillis()).isEqualTo(2_000);
    assertThat(search.leaderlessMillis()).isZero();
    assertThat(search.leaderId()).isEqualTo("n2");
  }

  @Test
  void usesLeaderReportedByServingLocalReplica() {
    send("n2");
    serves = true;
    own.leader = null;

    assertThat(search.leaderId()).isNull();
    assertThat(search.leaderlessMillis()).isEqualTo(OwnLog.LEADERLESS_MILLIS);
  }

  @Test
  void reliesOnLocalReplicaIfNoOthersExist() {
    replicas = List.of("n4");
    own.problem = "damaged";

    assertThat(search.leaderId()).isNull();
    assertThat(search.problem()).isEqualTo("damaged");
    assertThat(search.leaderlessMillis()).isEqualTo(OwnLog.LEADERLESS_MILLIS);
  }

  @Test
  void hidesLocalReplicaProblemWhileOtherReplicasServe() {
    own.problem = "damaged";

    assertThat(search.problem()).isNull();
  }

  @Test
  void recordsDiskFullErrorFromReachableLeader() {
    BrokerException full = new BrokerException(Reason.DISK_FULL, "no room");
    rejectionByMember.put("n1", full);

    search.probe(100);
    passMillis(100);

    assertThat(search.knownLeader()).isEqualTo("n1");
    assertThat(search.silentMillis()).isZero();
    assertThat(search.contact.rejection()).isSameAs(full);

    rejectionByMember.clear();
    search.probe(100);
    assertThat(search.contact.rejection()).isNull();
  }

  @Test
  void measuresLeaderUnresponsivenessFromFirstUnansweredProbe() {
    serves = true;
    own.leader = "n1";
    search.probe(100);
    rejectAll();

    for (int i = 0; i < 3; i++) {
      passMillis(100);
      search.probe(100);
    }
    assertThat(search.silentMillis()).isEqualTo(200);

    own.leader = "n2";
    assertThat(search.silentMillis()).isZero();
    passMillis(100);
    search.probe(100);
    assertThat(search.silentMillis()).isZero();
  }

  /** Stale failures would make a stalled leader report the shard as leaderless since startup. */
  @Test
  void ignoresEarlierProbeFailuresOnceLocalReplicaStopsServing() {
    serves = true;
    rejectAll();
    replicas.forEach(this::send);
    own.leader = "n4";
    passMillis(60_000);
    search.probe(100);

    serves = false;

    assertThat(search.leaderlessMillis()).isZero();
  }

  private void rejectAll() {
    replicas.forEach(id -> rejectionByMember.put(id, gone()));
  }

  private static RuntimeException gone() {
    return new IllegalStateException("gone");
  }

  private void send(@Nullable String member) {
    var _ = search.forward(String.valueOf(member), List.of());
  }

  private void passMillis(long millis) {
    nowNanos += TimeUnit.MILLISECONDS.toNanos(millis);
  }

  private CompletableFuture<List<Outcome>> forward(
      String member, int shard, List<Submission> submissions) {
    assertThat(shard).isEqualTo(SHARD);
    asked.add(member);
    RuntimeException rejection = rejectionByMember.get(member);
    return rejection == null
        ? CompletableFuture.completedFuture(List.of())
        : CompletableFuture.failedFuture(rejection);
  }

  private static final class OwnLog implements ReplicatedLog {
    static final long LEADERLESS_MILLIS = 77;

    @Nullable String leader;
    @Nullable String problem;

    @Override
    public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
      return CompletableFuture.failedFuture(new IOException("no replica"));
    }

    @Override
    public boolean leads() {
      return false;
    }

    @Override
    public @Nullable String leaderId() {
      return leader;
    }

    @Override
    public long leaderlessMillis() {
      return LEADERLESS_MILLIS;
    }

    @Override
    public RaftState raftState() {
      throw new UnsupportedOperationException("nobody reads here");
    }

    @Override
    public CompletableFuture<Void> applied(long index) {
      throw new UnsupportedOperationException("nobody reads here");
    }

    @Override
    public @Nullable String problem() {
      return problem;
    }
  }
}

package org.raftbroker.raft.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.time.SystemScheduler;

/** Tests node n9, which queries the replicas on n1, n2 and n3. */
final class OtherReplicasTest {
  private static final int SHARD = 7;
  private static final long TIMEOUT_MILLIS = 300;

  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final List<String> asked = Collections.synchronizedList(new ArrayList<>());
  private final Map<String, RuntimeException> failureByMember = new HashMap<>();
  private volatile List<String> placed = List.of("n1", "n9", "n2", "n3");
  private final OtherReplicas replicas =
      new OtherReplicas(
          SHARD,
          new ReadContext(
              "n9",
              new QueriedPeers(),
              shard -> placed,
              new SystemScheduler(timer),
              timer,
              System::currentTimeMillis,
              TIMEOUT_MILLIS,
              null));

  @AfterEach
  void stop() {
    timer.shutdownNow();
  }

  @Test
  void prefersReplicaThatRespondedLast() {
    failureByMember.put("n1", new IllegalStateException("gone"));

    assertThat(ask()).isEqualTo("n2");
    assertThat(ask()).isEqualTo("n2");
    assertThat(asked).containsExactly("n1", "n2", "n2");
  }

  @Test
  void returnsQueryErrorWithoutFailover() {
    failureByMember.put("n1", new BrokerException(Reason.ID_RESERVED, "5 was reserved"));

    assertThatThrownBy(this::ask)
        .cause()
        .isInstanceOf(BrokerException.class)
        .hasMessage("5 was reserved");
    assertThat(asked).containsExactly("n1");
  }

  @Test
  void skipsReplicaThatIsNotServing() {
    failureByMember.put("n1", new BrokerException(Reason.REPLICA_UNAVAILABLE, "damaged"));
    failureByMember.put("n2", new BrokerException(Reason.NO_QUORUM, "no leader"));

    assertThat(ask()).isEqualTo("n3");
  }

  @Test
  void skipsReplicaThatTimesOut() {
    failureByMember.put("n1", new BrokerException(Reason.TIMED_OUT, "too slow"));

    assertThat(ask()).isEqualTo("n2");
  }

  @Test
  void retriesAllReplicasUntilOneRecovers() {
    placed = List.of("n9");
    var _ = timer.schedule(() -> placed = List.of("n4"), 100, TimeUnit.MILLISECONDS);

    assertThat(ask()).isEqualTo("n4");
  }

  @Test
  void timesOutWithErrorListingTriedReplicas() {
    for (String id : List.of("n1", "n2", "n3")) {
      failureByMember.put(id, new IllegalStateException("gone"));
    }

    assertThatThrownBy(this::ask)
        .isInstanceOf(CompletionException.class)
        .cause()
        .isInstanceOfSatisfying(
            BrokerException.class, e -> assertThat(e.reason()).isEqualTo(Reason.NO_QUORUM))
        .hasMessageContaining("no replica of shard 7 responded within 300 ms")
        .hasMessageContaining("gone");
    assertThat(asked).hasSizeGreaterThan(3).hasSizeLessThan(60);
  }

  @Test
  void hasNoRemoteReplicasIfOnlyLocalReplicaExists() {
    assertThat(replicas.exist()).isTrue();
    placed = List.of("n9");
    assertThat(replicas.exist()).isFalse();
  }

  /** Runs a query and returns the ID of the node that responded. */
  private String ask() {
    List<String> responded = new ArrayList<>();
    return replicas
        .ask(reads ->
            reads
                .readBarrier()
                .thenApply(done -> {
                  responded.add(asked.getLast());
                  return responded.get(0);
                }))
        .join();
  }

  private final class QueriedPeers implements ReplicaClients {
    @Override
    public ShardQueries replica(String member, int shard) {
      asked.add(member);
      RuntimeException failure = failureByMember.get(member);
      return new BareReplica(
          failure == null
              ? CompletableFuture.completedFuture(null)
              : CompletableFuture.failedFuture(failure),
          new CompletableFuture<>());
    }
  }
}

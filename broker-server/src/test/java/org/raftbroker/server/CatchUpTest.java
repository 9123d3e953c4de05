package org.raftbroker.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.ReplicaStatus.Role;

class CatchUpTest {
  private TestShard first;
  private TestShard second;
  private Shards shards;
  private CatchUp catchUp;

  @BeforeEach
  void startAndCatchUp(@TempDir Path directory) {
    first = new TestShard(directory.resolve("0"), 0, InstantSource.system());
    second = new TestShard(directory.resolve("1"), 1, InstantSource.system());
    shards = TestShard.combine(List.of(first, second));
    catchUp = new CatchUp(shards, shard -> shard.status().replica().role() == Role.LEARNER);
    awaitCaughtUp();
  }

  @AfterEach
  void stop() {
    first.close();
    second.close();
  }

  @Test
  void readyNodeStaysReadyWhileAnotherShardIsUpToDate() {
    fallBehind(first, Role.FOLLOWER);

    catchUp.check(true);

    assertThat(behind()).containsExactly(false, false);
  }

  @Test
  void unreadyNodeWaitsForEveryShardThatIsFarBehind() {
    fallBehind(first, Role.FOLLOWER);

    catchUp.check(false);

    assertThat(behind()).containsExactly(true, false);
    first.catchUp = null;
    first.isServing = true;
    awaitCaughtUp();
  }

  @Test
  void nodeThatIsFarBehindInAllShardsBecomesUnready() {
    fallBehind(first, Role.FOLLOWER);
    fallBehind(second, Role.FOLLOWER);

    catchUp.check(true);

    assertThat(behind()).containsExactly(true, true);
  }

  @Test
  void replicaThatMovesHereDoesNotAffectReadiness() {
    fallBehind(first, Role.LEARNER);

    catchUp.check(false);

    assertThat(behind()).containsExactly(false, false);
  }

  /** Regression test: a node became ready as soon as it had deleted a replica to make room. */
  @Test
  void replicaThatWaitsForRoomStaysBehindUntilItsReplacementVotes() {
    fallBehind(first, Role.FOLLOWER);
    first.impairment = "has no room for a snapshot";
    catchUp.check(false);

    first.role = Role.LEARNER;
    first.impairment = null;
    catchUp.check(false);

    assertThat(behind()).containsExactly(true, false);
  }

  private static void fallBehind(TestShard shard, Role role) {
    shard.role = role;
    shard.catchUp = new CatchUpStatus(false, 0, 1L << 30, 0, -1, true);
    shard.isServing = false;
  }

  private void awaitCaughtUp() {
    await()
        .until(() -> {
          catchUp.check(false);
          return !behind().contains(true);
        });
  }

  private List<Boolean> behind() {
    return shards.all().stream().map(catchUp::isBehind).toList();
  }
}

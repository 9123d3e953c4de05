package org.raftbroker.cluster.replica;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;

final class ReplicaControllerTest {
  private static final Health HEALTHY = withFreeBytes(1_000);
  private static final Health LOW = withFreeBytes(80);
  private static final Health NEARLY_FULL = withFreeBytes(10);

  private final Map<String, Health> followers =
      new HashMap<>(Map.of("n2", HEALTHY, "n3", HEALTHY, "n4", HEALTHY));
  private final ReplicaController controller = new ReplicaController("n1", new Leader(), () -> 0);

  @Test
  void surplusVotersStayWhileReplicationToARemainingVoterIsPaused() {
    followers.put("n2", NEARLY_FULL);
    assertThat(controller.decide(List.of("n1", "n2"))).isEqualTo(Local.WAIT);

    followers.put("n2", HEALTHY);
    assertThat(controller.decide(List.of("n1", "n2"))).isInstanceOf(RetainVoters.class);
  }

  @Test
  void drainedLeaderStopsWaitingForAPreferredLeaderThatNeverAsksToLead() {
    followers.put("n2", LOW);
    followers.put("n3", LOW);

    assertThat(
            Stream.generate(() -> controller.decide(List.of("n2", "n3", "n4")))
                .limit(30)
                .distinct())
        .containsExactly(Local.WAIT, new TransferLeadership("n4"));
  }

  private static Health withFreeBytes(long bytes) {
    return new Health(0, bytes, 100, bytes < 100, 0, true, false, false);
  }

  private final class Leader implements ObservedReplica {
    @Override
    public ReplicaState state() {
      return ReplicaState.VOTER;
    }

    @Override
    public boolean isOnDisk() {
      return true;
    }

    @Override
    public boolean isStarted() {
      return true;
    }

    @Override
    public boolean isReplicating() {
      return true;
    }

    @Override
    public boolean isHeldBack() {
      return false;
    }

    @Override
    public boolean leads() {
      return true;
    }

    @Override
    public long leaderlessMillis() {
      return 0;
    }

    @Override
    public long appliedIndex() {
      return 0;
    }

    @Override
    public long receivedBytes() {
      return 0;
    }

    @Override
    public List<String> voterIds() {
      return List.of("n1", "n2", "n3", "n4");
    }

    @Override
    public Map<String, Long> lagByFollower() {
      return Map.of("n2", 0L, "n3", 0L, "n4", 0L);
    }

    @Override
    public ShardHealth shardHealth() {
      return new ShardHealth("n1", HEALTHY, 0, followers, voterIds().size());
    }

    @Override
    public RaftMembership queryGroup() {
      return new RaftMembership("n1", voterIds(), false, 0);
    }

    @Override
    public OptionalLong queryReplicaBytes(String memberId) {
      return OptionalLong.empty();
    }
  }
}

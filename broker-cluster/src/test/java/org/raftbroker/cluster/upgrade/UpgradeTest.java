package org.raftbroker.cluster.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;

class UpgradeTest {
  private static final Duration WEEK = Duration.ofDays(7);
  private static final long NOW = 1_000;
  private static final long DUE = NOW + WEEK.toMillis();
  private static final ClusterMap UPGRADED =
      ClusterMap.of(3, 1, List.of(member("n1", 2), member("n2", 2), member("n3", 2)))
          .withLevels(new Levels(1, 1, 0, 0));

  @Test
  void finalizingRaisesOnlyTheTargetLevel() {
    assertThat(Upgrade.finalized(UPGRADED).levels()).isEqualTo(new Levels(1, 2, 0, 0));
  }

  @Test
  void finalizingIsIdempotent() {
    ClusterMap once = Upgrade.finalized(UPGRADED);

    assertThat(Upgrade.finalized(once)).isEqualTo(once);
  }

  @Test
  void finalizingRequiresAllMembers() {
    ClusterMap mixed = UPGRADED.withMember(member("n3", 1));

    assertThatThrownBy(() -> Upgrade.finalized(mixed)).hasMessageContaining("not supported by n3");
    assertThat(Upgrade.timed(mixed, WEEK, NOW)).isEqualTo(mixed);
  }

  @Test
  void finalizesWhenTimerExpires() {
    ClusterMap timed = Upgrade.timed(UPGRADED, WEEK, NOW);

    assertThat(Upgrade.timed(timed, WEEK, DUE - 1).levels()).isEqualTo(new Levels(1, 1, NOW, DUE));
    assertThat(Upgrade.timed(timed, WEEK, DUE).levels()).isEqualTo(new Levels(1, 2, 0, 0));
  }

  @Test
  void timerResetsOnMemberRollbackButNotOnRestart() {
    ClusterMap timed = Upgrade.timed(UPGRADED, WEEK, NOW);

    assertThat(timed.withMember(member("n3", 2)).levels()).isEqualTo(timed.levels());
    assertThat(timed.withMember(member("n3", 1)).levels()).isEqualTo(UPGRADED.levels());
  }

  @Test
  void runningFinalizationTimerCanBeDisabled() {
    ClusterMap timed = Upgrade.timed(UPGRADED, WEEK, NOW);

    assertThat(Upgrade.timed(timed, Duration.ZERO, DUE).levels()).isEqualTo(UPGRADED.levels());
  }

  @Test
  void shorterFinalizationDelayRestartsTimer() {
    Levels again = new Levels(1, 1, DUE, DUE + WEEK.toMillis());

    for (Duration announced : List.of(Duration.ZERO, WEEK.multipliedBy(4))) {
      ClusterMap timed = Upgrade.timed(UPGRADED, announced, NOW);

      assertThat(Upgrade.timed(timed, WEEK, DUE).levels()).isEqualTo(again);
    }
  }

  @Test
  void commandIsRetryableWhileItsLevelIsBeingFinalized() {
    assertThat(new Levels(1, 1, 0, 0).rejection(2)).hasMessageContaining("cluster finalize");
    assertThat(new Levels(1, 2, 0, 0).rejection(2)).hasMessageEndingWith("retry");
    assertThat(new Levels(2, 2, 0, 0).rejection(2)).isNull();
  }

  @Test
  void restoredClusterReappliesFeatureLevelToShards() {
    assertThat(new Levels(2, 2, NOW, DUE).recovered()).isEqualTo(new Levels(1, 3, 0, 0));
  }

  private static ClusterMember member(String id, int level) {
    return new ClusterMember(id, "", "", "", "", ClusterMember.State.ACTIVE)
        .withProgram("v" + level, level);
  }
}

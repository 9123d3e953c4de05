package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.message.FeatureLevel;

class PlacedReplicasTest {
  private static final ClusterMap NEW = ClusterMap.of(3, 1, List.of());

  private final CurrentMap current = new CurrentMap(NEW);

  @Test
  void newShardStartsAtTheLevelOfAnOlderCluster() {
    PlacedReplicas directory = new PlacedReplicas(current, false);
    assertThat(directory.initialLevel()).isEmpty();

    current.offer(1, NEW.withLevels(new Levels(FeatureLevel.FIRST, FeatureLevel.ISOLATION, 0, 0)));

    assertThat(directory.initialLevel()).hasValue(FeatureLevel.ISOLATION);
  }

  @Test
  void newShardDoesNotOvertakeTheDatabases() {
    PlacedReplicas directory = new PlacedReplicas(current, true);
    current.offer(1, NEW);
    assertThat(directory.initialLevel()).isEmpty();

    current.offer(2, NEW.withArchiveId("archive"));

    assertThat(directory.initialLevel()).hasValue(FeatureLevel.supported());
  }

  @Test
  void newShardOfAClusterThatNeverClaimsItsDatabasesDoesNotWait() {
    PlacedReplicas directory = new PlacedReplicas(current, true);

    current.offer(1, NEW.withLevels(new Levels(FeatureLevel.FIRST, FeatureLevel.SPLITS, 0, 0)));

    assertThat(directory.initialLevel()).hasValue(FeatureLevel.SPLITS);
  }
}

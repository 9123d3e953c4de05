package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.engine.TestShard;

class MapEditorTest {
  private static final ClusterMember RETURNING =
      new ClusterMember("n3", "", "", "", "", ClusterMember.State.ACTIVE);
  private static final ClusterMap WITHOUT = ClusterMap.of(3, 1, List.of());
  private static final ClusterMap WITH = WITHOUT.withMember(RETURNING);

  /**
   * Regression test: a node restarted during its removal and found itself in a stale map. It
   * skipped registration, and so lost its membership when the new map arrived.
   */
  @Test
  void updatesLatestMapEvenIfChangeIsANoOpOnStaleMap(@TempDir Path directory) throws Exception {
    try (TestShard replica = new TestShard(directory)) {
      CurrentMap elsewhere = new CurrentMap(WITH);
      MapEditor others = new MapEditor(elsewhere, replica.shard::submit);
      others.change(map -> map).get(10, TimeUnit.SECONDS);
      CurrentMap here = new CurrentMap(WITHOUT);
      here.offer(elsewhere.get().version(), WITH);
      others.change(map -> WITHOUT).get(10, TimeUnit.SECONDS);

      CompletableFuture<ClusterMap> added =
          new MapEditor(here, replica.shard::submit).change(map -> map.withMember(RETURNING));
      here.offer(elsewhere.get().version(), WITHOUT);

      assertThat(added.get(10, TimeUnit.SECONDS)).isEqualTo(WITH);
      assertThat(here.get().version()).isGreaterThan(elsewhere.get().version());
    }
  }

  /** Regression test: a member that had just joined was unknown to a request on another node. */
  @Test
  void onlyTheLatestMapCanRejectARequest(@TempDir Path directory) throws Exception {
    try (TestShard replica = new TestShard(directory)) {
      CurrentMap elsewhere = new CurrentMap(WITHOUT);
      new MapEditor(elsewhere, replica.shard::submit).change(map -> WITH).get(10, TimeUnit.SECONDS);
      MapEditor here = new MapEditor(new CurrentMap(WITHOUT), replica.shard::submit);

      var activated = here.changeLinearizably(map -> ClusterChange.activate(map, "n3"));
      here.current().offer(elsewhere.get().version(), WITH);

      assertThat(activated).succeedsWithin(10, TimeUnit.SECONDS).isEqualTo(WITH);
      assertThat(here.changeLinearizably(map -> ClusterChange.activate(map, "n4")))
          .failsWithin(10, TimeUnit.SECONDS)
          .withThrowableThat()
          .withMessageContaining("n4");
    }
  }

  @Test
  void doesNotChangeAMapWithAnUnsupportedFeatureLevel(@TempDir Path directory) throws Exception {
    try (TestShard replica = new TestShard(directory)) {
      CurrentMap finalized = new CurrentMap(WITHOUT.withLevels(new Levels(1, 99, 0, 0)));

      assertThat(
              new MapEditor(finalized, replica.shard::submit)
                  .change(map -> map.withMember(RETURNING)))
          .failsWithin(10, TimeUnit.SECONDS)
          .withThrowableThat()
          .withMessageContaining("the cluster has feature level 99");
    }
  }
}

package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

final class MapWatcherTest {
  /**
   * Regression test: during an election, two followers asked each other for a newer map. For five
   * seconds, neither read its own replica, so new keys did not work and revoked ones still did.
   */
  @Test
  void localMapUpdateDoesNotWaitForAPendingPeerRequest() {
    ClusterMap map = ClusterMap.of(3, 1, List.of());
    CurrentMap current = new CurrentMap(map);
    AtomicReference<VersionedMap> own = new AtomicReference<>(VersionedMap.NONE);

    MapWatcher watcher =
        new MapWatcher(
            current,
            own::get,
            () -> List.of("n3"),
            (peer, version) -> {
              own.set(new VersionedMap(7, map.encode().asReadOnlyByteBuffer()));
              return new CompletableFuture<>();
            });
    try (Scheduler scheduler = SystemScheduler.create("test", 1)) {
      watcher.start(scheduler);

      assertThat(current.newerThan(0, Duration.ofSeconds(9).toMillis()).join().version())
          .isEqualTo(7);
    }
  }
}

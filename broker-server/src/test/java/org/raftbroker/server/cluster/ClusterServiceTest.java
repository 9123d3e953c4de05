package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.proto.cluster.AwaitMapRequest;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.proto.cluster.ClockReading;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.MapVersion;

class ClusterServiceTest {
  private static final ClusterMap MAP = ClusterMap.of(3, 2, List.of());

  private final CurrentMap current = new CurrentMap(ClusterMap.of(3, 2, List.of()));
  private final ClusterService service =
      new ClusterService(
          BootstrapResponse::getDefaultInstance,
          current,
          contact -> {},
          request -> ClockReading.getDefaultInstance(),
          new ClusterService.RecoveryCalls(
              DiskReport::getDefaultInstance, plan -> {}, Runnable::run));

  @Test
  void returnsTheNewMapToACallerWithAnOlderVersion() throws Exception {
    CompletableFuture<MapVersion> response = ask(6);
    assertThat(response).as("no news yet").isNotDone();

    current.offer(7, MAP);

    MapVersion news = response.get(1, TimeUnit.SECONDS);
    assertThat(news.getVersion()).isEqualTo(7);
    assertThat(ClusterMap.of(news.getMap())).isEqualTo(MAP);
  }

  @Test
  void omitsTheMapWhenTheCallerIsUpToDate() throws Exception {
    current.offer(7, MAP);

    MapVersion noNews = ask(7).get(2 * MapWatcher.TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);

    assertThat(noNews.getVersion()).isEqualTo(7);
    assertThat(noNews.hasMap()).isFalse();
  }

  /** Regression test: nodes that started at the same moment waited ten seconds for each other. */
  @Test
  void respondsImmediatelyWhenNeitherNodeHasAMap() throws Exception {
    MapVersion none = ask(0).get(MapWatcher.TIMEOUT_MILLIS / 2, TimeUnit.MILLISECONDS);

    assertThat(none.getVersion()).isZero();
  }

  private CompletableFuture<MapVersion> ask(long afterVersion) {
    CompletableFuture<MapVersion> response = new CompletableFuture<>();
    service.awaitMap(
        AwaitMapRequest.newBuilder().setAfterVersion(afterVersion).build(),
        new StreamObserver<>() {
          @Override
          public void onNext(MapVersion value) {
            response.complete(value);
          }

          @Override
          public void onError(Throwable failure) {
            response.completeExceptionally(failure);
          }

          @Override
          public void onCompleted() {}
        });
    return response;
  }
}

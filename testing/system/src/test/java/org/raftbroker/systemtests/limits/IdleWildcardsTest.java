package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.OwnCluster;

/** Regression test: a wildcard subscription polls all shards but was charged for one shard. */
@Tag("system")
@Tag("slow")
class IdleWildcardsTest {
  private static final int SHARDS = 10;
  private static final int CONNECTIONS = 4;
  private static final int STREAMS_PER_CONNECTION = 900;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  @Test
  void callBudgetPreventsIdleWildcardsFromExhaustingHeap(@TempDir Path directory) {
    LocalCluster cluster = own.start(new ClusterSpec(1, SHARDS, ""), directory, place -> place);
    Queue<Status> ended = new ConcurrentLinkedQueue<>();
    List<NodeClient> clients =
        Stream.generate(() -> NodeClient.from("127.0.0.2", cluster.node(1).place()))
            .limit(CONNECTIONS)
            .toList();
    try {
      for (int i = 0; i < CONNECTIONS * STREAMS_PER_CONNECTION; i++) {
        subscribe(clients.get(i % CONNECTIONS), ended);
      }

      Awaitility.await("the node cancels some of the calls")
          .atMost(Duration.ofMinutes(1))
          .until(() -> !ended.isEmpty());
      assertThat(cluster.client(1).publish("other", "still served")).isPositive();
    } finally {
      clients.forEach(NodeClient::close);
    }
  }

  private static void subscribe(NodeClient client, Queue<Status> ended) {
    var call = client.channel().newCall(BrokerGrpc.getSubscribeMethod(), CallOptions.DEFAULT);
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            ended.add(status);
          }
        },
        new Metadata());
    call.sendMessage(SubscribeRequest.newBuilder().setSubject("idle.>").build());
    call.halfClose();
  }
}

package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests the Java client against a node whose limits are below the client's frame size. */
@Tag("system")
@Tag("slow")
@SharedCluster.Shape(
    nodes = 1,
    shards = 1,
    settings = "limits: {maxBodyBytes: 4KiB, maxBatchMessages: 10}")
class JavaClientLimitsTest {
  @ParameterizedTest
  @ValueSource(ints = {5_000, 400_000, 2_000_000, 5_000_000, 70_000_000})
  void failsOnlyTheOversizedMessage(int bytes, LocalCluster cluster) {
    List<CompletableFuture<Long>> ids = new ArrayList<>();
    try (var client = BrokerClient.connect("127.0.0.1:" + cluster.node(1).place().grpcPort())) {
      for (int i = 0; i <= 600; i++) {
        ids.add(
            client.publish("s" + bytes, ByteString.copyFrom(new byte[i == 300 ? bytes : 1000])));
      }

      assertThatThrownBy(ids.remove(300)::join)
          .cause()
          .isInstanceOfSatisfying(
              BrokerClientException.class, e -> assertThat(e.reason()).isEqualTo("BODY_TOO_LARGE"));
      assertThat(ids.stream().map(CompletableFuture::join))
          .isEqualTo(LongStream.rangeClosed(1, 600).boxed().toList());
    }
  }
}

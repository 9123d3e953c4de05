package org.raftbroker.systemtests.messaging;

import static io.grpc.Status.Code.ALREADY_EXISTS;
import static io.grpc.Status.Code.INVALID_ARGUMENT;
import static io.grpc.Status.Code.RESOURCE_EXHAUSTED;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishBatchResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests the request checks that depend on real nodes. {@code RejectionsTest} covers all fields. */
@Tag("system")
@SharedCluster.Usual
class BadInputTest {
  private static final Duration DEADLINE = Duration.ofSeconds(10);
  private static final int MIB = 1 << 20;

  @Test
  void rejectsRequestAboveTheTransportLimit(LocalCluster cluster) {
    PublishRequest huge = message().setBody(zeros(40 * MIB)).build();

    Rejection rejection = Rejection.of(() -> cluster.client(3).broker(DEADLINE).publish(huge));

    assertThat(rejection.code()).as("%s", rejection).isEqualTo(RESOURCE_EXHAUSTED);
    assertThat(cluster.client(3).publish("bad-input.after", "huge")).isPositive();
  }

  @Test
  void publishesAndFetchesMaximumSizeBody(LocalCluster cluster) {
    ByteString largest = zeros(4 * MIB);

    long id =
        cluster
            .client(1)
            .broker(DEADLINE)
            .publish(message().setSubject("bad-input.largest").setBody(largest).build())
            .getId();

    assertThat(cluster.client(2).broker(DEADLINE).fetch(fetch("bad-input.largest", id)).getBody())
        .isEqualTo(largest);
  }

  @Test
  void keyReusedWithDifferentContentIsRejectedWithTheOriginalId(LocalCluster cluster) {
    PublishRequest first = message().setSubject("bad-input.keys").setIdempotencyKey("k").build();
    cluster.client(1).broker(DEADLINE).publish(first);
    PublishRequest other = first.toBuilder().setBody(ByteString.copyFromUtf8("other")).build();

    Rejection rejection = Rejection.of(() -> cluster.client(2).broker(DEADLINE).publish(other));

    assertThat(rejection.code()).as("%s", rejection).isEqualTo(ALREADY_EXISTS);
    assertThat(rejection.reason()).as("%s", rejection).isEqualTo("IDEMPOTENCY_KEY_REUSED");
  }

  @Test
  void invalidMessageDoesNotFailTheRestOfItsBatch(LocalCluster cluster) {
    PublishRequest valid = message().setSubject("bad-input.batch").build();
    PublishBatchRequest batch =
        PublishBatchRequest.newBuilder()
            .addMessages(valid)
            .addMessages(valid.toBuilder().setSubject("a b"))
            .addMessages(valid)
            .build();

    PublishBatchResponse response = cluster.client(3).broker(DEADLINE).publishBatch(batch);

    assertThat(response.getResultsList())
        .extracting(PublishResult::getId)
        .containsExactly(1L, 0L, 2L);
    com.google.rpc.Status error = response.getResults(1).getError();
    Rejection rejection = Rejection.of(error, Status.fromCodeValue(error.getCode()));
    assertThat(rejection.code()).isEqualTo(INVALID_ARGUMENT);
    assertThat(rejection.reason()).isEqualTo("SUBJECT_INVALID");
  }

  private static PublishRequest.Builder message() {
    return PublishRequest.newBuilder()
        .setSubject("bad-input")
        .setBody(ByteString.copyFromUtf8("body"));
  }

  private static ByteString zeros(int size) {
    return ByteString.copyFrom(new byte[size]);
  }

  private static FetchRequest fetch(String subject, long id) {
    return FetchRequest.newBuilder().setSubject(subject).setId(id).build();
  }
}

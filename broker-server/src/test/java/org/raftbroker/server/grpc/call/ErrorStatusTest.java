package org.raftbroker.server.grpc.call;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status.Code;
import java.util.Map;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.grpc.Rejection;

final class ErrorStatusTest {
  @ParameterizedTest
  @EnumSource(Reason.class)
  void everyErrorIncludesReasonDomainAndMetadata(Reason reason) {
    BrokerException rejection = new BrokerException(reason, "why", Map.of("key", "value"));

    Rejection converted = Rejection.of(ErrorStatus.of(rejection).proto());

    assertThat(converted.code()).isNotIn(Code.OK, Code.UNKNOWN, Code.INTERNAL);
    assertThat(converted.message()).isEqualTo("why");
    assertThat(converted.reason()).isEqualTo(reason.name());
    assertThat(converted.domain()).isEqualTo("raftbroker");
    assertThat(converted.metadata()).containsEntry("key", "value");
    assertThat(converted.field() != null).isEqualTo(converted.code() == Code.INVALID_ARGUMENT);
  }

  @ParameterizedTest
  @EnumSource(
      value = Reason.class,
      names = {
        "TOO_MANY_PENDING",
        "NO_QUORUM",
        "TIMED_OUT",
        "CONFLICT",
        "SHUTTING_DOWN",
        "REPLICA_UNAVAILABLE"
      })
  void transientErrorsIncludeARetryDelay(Reason reason) {
    assertThat(Rejection.of(ErrorStatus.of(new BrokerException(reason, "")).proto()).retryMillis())
        .isPositive();
  }

  @Test
  void unwrapsCompletionException() {
    ErrorStatus converted =
        ErrorStatus.of(new CompletionException(new BrokerException(Reason.NO_QUORUM, "why")));

    assertThat(converted.code()).isEqualTo(Code.UNAVAILABLE);
    assertThat(converted.reason()).isEqualTo("NO_QUORUM");
  }

  @Test
  void internalErrorRevealsNoDetails() {
    ErrorStatus converted = ErrorStatus.of(new IllegalStateException("/secret/path"));

    assertThat(converted.code()).isEqualTo(Code.INTERNAL);
    assertThat(converted.proto().getMessage()).doesNotContain("secret");
    assertThat(converted.proto().getDetailsList()).isEmpty();
  }
}

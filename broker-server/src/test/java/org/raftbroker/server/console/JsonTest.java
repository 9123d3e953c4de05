package org.raftbroker.server.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.code_intelligence.jazzer.junit.FuzzTest;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.PublishRequest;

final class JsonTest {
  @Test
  void rejectsDeeplyNestedLists() {
    String json = "{\"headers\":" + "[".repeat(30_000) + "]".repeat(30_000) + "}";

    assertThatThrownBy(() -> Json.read(json, PublishRequest.newBuilder()))
        .isInstanceOf(Rejection.class);
  }

  /** Fuzz test (see {@code ./dev fuzz}): only a {@link Rejection} may be thrown. */
  @Tag("fuzz")
  @ValueSource(
      strings =
          "{\"subject\":\"a\",\"body\":\"YQ==\",\"expectedLastId\":1e3,\"headers\":{\"k\":\"v\"}}")
  @FuzzTest(maxDuration = "30s")
  void decodesOrRejectsAnyText(@Nullable String json) {
    try {
      assertThat(Json.write(Json.read(String.valueOf(json), PublishRequest.newBuilder())))
          .contains("subject");
    } catch (Rejection e) {
      assertThat(e.status()).isEqualTo(400);
    }
  }
}

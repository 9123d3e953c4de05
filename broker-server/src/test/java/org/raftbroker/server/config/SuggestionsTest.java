package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class SuggestionsTest {
  @Test
  void choosesTheClosestNameAndBreaksTiesAlphabetically() {
    assertThat(Suggestions.to("member", List.of("name", "members", "node"))).contains("members");
    assertThat(Suggestions.to("max_batch_bytes", List.of("maxBatchBytes")))
        .contains("maxBatchBytes");
    assertThat(Suggestions.to("grb", List.of("grp", "gra"))).contains("gra");
  }

  @Test
  void suggestsNothingWithoutACloseMatch() {
    assertThat(Suggestions.to("kafka", List.of("node", "store", "cluster"))).isEmpty();
    assertThat(Suggestions.to("x", List.of("id"))).isEmpty();
    assertThat(Suggestions.to("x", List.of())).isEmpty();
  }
}

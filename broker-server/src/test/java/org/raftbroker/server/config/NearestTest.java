package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class NearestTest {
  @Test
  void choosesTheClosestNameAndBreaksTiesAlphabetically() {
    assertThat(Nearest.to("member", List.of("name", "members", "node"))).contains("members");
    assertThat(Nearest.to("max_batch_bytes", List.of("maxBatchBytes"))).contains("maxBatchBytes");
    assertThat(Nearest.to("grb", List.of("grp", "gra"))).contains("gra");
  }

  @Test
  void suggestsNothingWithoutACloseMatch() {
    assertThat(Nearest.to("kafka", List.of("node", "store", "cluster"))).isEmpty();
    assertThat(Nearest.to("x", List.of("id"))).isEmpty();
    assertThat(Nearest.to("x", List.of())).isEmpty();
  }
}

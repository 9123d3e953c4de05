package org.raftbroker.systemtests.scale;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class DatabaseLoadTest {
  private static final DatabaseLoad SMALL = new DatabaseLoad(100, 50, 100, 10, 20_000, 100);

  @Test
  void toleratesSlightlyHigherCosts() {
    assertThat(new DatabaseLoad(1_000, 50, 150, 15, 30_000, 150).growthFrom(SMALL)).isEmpty();
  }

  @Test
  void reportsEachCostThatFollowsTheSubjects() {
    assertThat(new DatabaseLoad(1_000, 50, 300, 30, 60_000, 300).growthFrom(SMALL)).hasSize(4);
  }
}

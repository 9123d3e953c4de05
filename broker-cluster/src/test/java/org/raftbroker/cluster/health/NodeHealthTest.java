package org.raftbroker.cluster.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class NodeHealthTest {
  @Test
  void degradedNodeStaysReady() {
    assertThat(health(Condition.Type.PUBLISHES_REJECTED, Condition.Type.SHARD_LEADERLESS).isReady())
        .isTrue();
    assertThat(health(Condition.Type.PUBLISHES_REJECTED, Condition.Type.CATCHING_UP).isReady())
        .isFalse();
  }

  @Test
  void warmUpWaitsForOtherBlockingConditions() {
    assertThat(
            health(Condition.Type.WARMING_UP, Condition.Type.STARTING)
                .has(Condition.Type.WARMING_UP))
        .isFalse();
    assertThat(
            health(Condition.Type.WARMING_UP, Condition.Type.CLOCK_SKEW)
                .has(Condition.Type.WARMING_UP))
        .isTrue();
    assertThat(health(Condition.Type.WARMING_UP).isReady()).isFalse();
  }

  @Test
  void publicMessagesListBlockersFirstAndOmitRestrictedOnes() {
    assertThat(
            health(
                    Condition.Type.UPGRADE,
                    Condition.Type.TASK_FAILING,
                    Condition.Type.FOREIGN_NODE,
                    Condition.Type.STOPPING)
                .publicMessages())
        .containsExactly("STOPPING", "UPGRADE");
  }

  private static NodeHealth health(Condition.Type... types) {
    return new NodeHealth(Stream.of(types).map(type -> new Condition(type, type.name())).toList());
  }
}

package org.raftbroker.raft.health;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class StallTimerTest {
  private final StallTimer stall = new StallTimer(100);

  @Test
  void stallTimeGrowsWhilePendingWorkMakesNoProgress() {
    stall.observe(false, 7);
    stall.observe(true, 7);
    stall.observe(true, 7);
    stall.observe(true, 7);

    assertThat(stall.millis()).isEqualTo(200);
  }

  @Test
  void resetsOnProgressOrWhenIdle() {
    stall.observe(true, 7);
    stall.observe(true, 7);
    stall.observe(true, 8);
    assertThat(stall.millis()).isZero();

    stall.observe(true, 8);
    stall.observe(false, 8);
    assertThat(stall.millis()).isZero();
  }
}

package org.raftbroker.raft.health;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.write.GroupCommitConfig;

final class DiskBudgetTest {
  private static final long MIB = 1 << 20;
  private static final long GIB = 1 << 30;

  @Test
  void reserveScalesWithDiskSize() {
    assertThat(of(200 * MIB).reserveBytes()).isEqualTo(50 * MIB);
    assertThat(of(400 * MIB).reserveBytes()).isEqualTo(96 * MIB);
    assertThat(of(10 * GIB).reserveBytes()).isEqualTo(GIB);
    assertThat(of(4_000 * GIB).reserveBytes()).isEqualTo(2 * GIB);
  }

  @Test
  void largeCompactionsRaiseTheReserveOnlyOnLargeDisks() {
    DiskConfig config = new DiskConfig(0, 6 * GIB);

    assertThat(DiskBudget.of(500 * GIB, config).compactionBytes()).isEqualTo(6 * GIB);
    assertThat(DiskBudget.of(20 * GIB, config).reserveBytes()).isEqualTo(2 * GIB);
  }

  /** Regression test: on a full disk, large write buffers could not be flushed after a purge. */
  @Test
  void ballastHasRoomForTheLargestDefaultWriteBuffers() {
    DiskBudget large = DiskBudget.of(500 * GIB, new DiskConfig(0, 6 * GIB));

    assertThat(large.ballastBytes()).isGreaterThan(256 * MIB);
    assertThat(of(500 * GIB).ballastBytes()).isEqualTo(64 * MIB);
    assertThat(new DiskBudget(4_000 * GIB, 400 * GIB).ballastBytes()).isEqualTo(384 * MIB);
  }

  @Test
  void usesConfiguredReserveUnchanged() {
    assertThat(DiskBudget.of(GIB, new DiskConfig(700 * MIB, 0)).reserveBytes())
        .isEqualTo(700 * MIB);
  }

  @Test
  void defaultsFitOnTwentyGibibyteDisk() {
    DiskBudget budget = of(20 * GIB);

    assertThat(budget.logBytes(1)).isGreaterThanOrEqualTo(RaftConfig.DEFAULT.snapshotEveryBytes());
    assertThat(budget.pendingBytes())
        .isGreaterThanOrEqualTo(GroupCommitConfig.DEFAULT.maxPendingBytes());
  }

  private static DiskBudget of(long totalBytes) {
    return DiskBudget.of(totalBytes, DiskConfig.DEFAULT);
  }
}

package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class SnapshotFitTest {
  private static final long RESERVE_BYTES = 100;

  /** Has room for 500 bytes. */
  private static final Health DISK = withFreeBytes(550);

  @ParameterizedTest
  @CsvSource({"550, 500", "100, 50", "40, 20", "0, 0"})
  void snapshotsLeaveHalfOfTheRemainingReserve(long freeBytes, long roomBytes) {
    assertThat(Health.snapshotRoomBytes(freeBytes, RESERVE_BYTES)).isEqualTo(roomBytes);
  }

  @ParameterizedTest
  @CsvSource({"500, BESIDE", "501, INSTEAD"})
  void replicaStaysIfTheRestOfTheSnapshotFits(long missingBytes, SnapshotFit fit) {
    assertThat(SnapshotFit.of(DISK, missingBytes, 0, 1_000, 1_000)).isEqualTo(fit);
  }

  @ParameterizedTest
  @CsvSource({"1500, INSTEAD", "1501, NONE"})
  void replicaIsReplacedOnlyIfANewReplicaThenFits(long copyBytes, SnapshotFit fit) {
    assertThat(SnapshotFit.of(DISK, 600, 0, 1_000, copyBytes)).isEqualTo(fit);
  }

  @ParameterizedTest
  @CsvSource({"200, BESIDE", "201, NONE"})
  void snapshotWaitsForTheSnapshotsOfOtherShards(long incomingBytes, SnapshotFit fit) {
    assertThat(SnapshotFit.of(DISK, 300, incomingBytes, 1_000, 300)).isEqualTo(fit);
  }

  @ParameterizedTest
  @CsvSource({"20, BESIDE", "21, INSTEAD"})
  void nearlyFullDiskStillTakesASmallSnapshot(long bytes, SnapshotFit fit) {
    assertThat(SnapshotFit.of(withFreeBytes(40), bytes, 0, 1_000, bytes)).isEqualTo(fit);
  }

  private static Health withFreeBytes(long bytes) {
    return new Health(0, bytes, RESERVE_BYTES, bytes < RESERVE_BYTES, 0, true, false, false);
  }
}

package org.raftbroker.raft.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class BallastTest {
  private static final long MIB = 1 << 20;
  private static final DiskBudget BUDGET = new DiskBudget(100 * MIB, 6 * MIB);

  @TempDir Path directory;

  @Test
  void growsToTargetSizeWithoutUsingDiskReserve() throws IOException {
    Path file = directory.resolve("ballast");
    Ballast ballast = new Ballast(file, BUDGET);

    ballast.adjust(7 * MIB, 50);
    assertThat(file).doesNotExist();
    for (int i = 0; i < 5; i++) {
      ballast.adjust(50 * MIB, 50);
    }
    assertThat(file).hasSize(2 * MIB);
  }

  @Test
  void keepsBallastWhileDiskIsStillFillingUp() throws IOException {
    Path file = directory.resolve("ballast");
    Ballast ballast = new Ballast(file, BUDGET);
    ballast.adjust(50 * MIB, 50);

    ballast.adjust(0, 1_000);
    assertThat(file).exists();
    ballast.adjust(0, 1_000);
    assertThat(file).doesNotExist();
  }
}

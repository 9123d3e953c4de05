package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.raftbroker.raft.ratis.LogScan.Ending;

class LogScanTest {
  private static final int SECTOR = 512;

  @Test
  void findsAllEntriesInIntactLog() {
    LogSegment segment = new LogSegment(7, 3, 100);

    assertThat(LogScan.of(segment.bytes)).isEqualTo(new LogScan(3, 4, segment.end(), Ending.WHOLE));
    assertThat(LogScan.of(new LogSegment(7, 0, 0).bytes).ending()).isEqualTo(Ending.WHOLE);
  }

  @Test
  void treatsUnwrittenFileAsTornWrite() {
    assertThat(LogScan.of(new byte[0])).isEqualTo(new LogScan(0, 0, 0, Ending.TORN));
    assertThat(LogScan.of(new byte[32 * SECTOR])).isEqualTo(new LogScan(0, 0, 0, Ending.TORN));
  }

  @Test
  void treatsTruncationAtAnyOffsetAsTornWrite() {
    LogSegment whole = new LogSegment(7, 3, 100);
    for (int entry = 0; entry < 3; entry++) {
      int start = whole.starts.get(entry);
      int next = whole.starts.get(entry + 1);
      for (int cut = start + 1; cut < next; cut++) {
        byte[] torn = whole.bytes.clone();
        Arrays.fill(torn, cut, torn.length, (byte) 0);
        // An entry that ends in zeros is still complete if only those zeros were cut off.
        boolean isComplete = Arrays.equals(torn, 0, next, whole.bytes, 0, next);
        LogScan scan = LogScan.of(torn);
        assertThat(scan.ending())
            .as("cut at %d of [%d, %d)", cut, start, next)
            .isEqualTo(isComplete ? Ending.WHOLE : Ending.TORN);
        assertThat(scan.end()).isEqualTo(isComplete ? next : start);
      }
    }
  }

  @Test
  void detectsAnyBitFlipAsCorruption() {
    LogSegment whole = new LogSegment(7, 3, 100);
    int last = whole.end() - 1;
    while (whole.bytes[last] == 0) {
      last--;
    }
    for (int at = 0; at < whole.end(); at++) {
      for (int bit = 0; bit < 8; bit++) {
        byte[] flipped = whole.bytes.clone();
        flipped[at] ^= (byte) (1 << bit);
        assertThat(LogScan.of(flipped).ending())
            .as("bit %d of byte %d", bit, at)
            // A flip that zeroes the last byte is indistinguishable from a torn write.
            .isEqualTo(at == last && flipped[at] == 0 ? Ending.TORN : Ending.DAMAGED);
      }
    }
  }

  /**
   * Regression test: a power failure during an fsync of several entries put replicas out of
   * service. Pages reach the disk in any order, so entries that were never acknowledged may have
   * holes.
   */
  @Test
  void preservesFsyncedEntriesWhenLaterSectorsAreMissing() {
    Random random = new Random(7);
    for (int round = 0; round < 3_000; round++) {
      LogSegment whole = new LogSegment(7, 12, random.nextInt(1, 1_500));
      int synced = random.nextInt(12);
      int syncedBytes = whole.starts.get(synced);
      byte[] survived = whole.bytes.clone();
      boolean lostSome = false;
      for (int sector = 0; sector < whole.bytes.length; sector += SECTOR) {
        int from = Math.max(sector, syncedBytes);
        if (from < sector + SECTOR && random.nextBoolean()) {
          Arrays.fill(survived, from, sector + SECTOR, (byte) 0);
          lostSome |= from < whole.end();
        }
      }

      LogScan scan = LogScan.of(survived);

      assertThat(scan.ending()).as("round %d", round).isNotEqualTo(Ending.DAMAGED);
      assertThat(scan.entries()).as("round %d", round).isBetween(synced, lostSome ? 11 : 12);
      assertThat(scan.end()).isEqualTo(whole.starts.get(scan.entries()));
    }
  }
}

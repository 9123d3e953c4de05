package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.raft.replica.DurableFiles;

final class RetainedLogTest {
  @TempDir Path group;

  private RetainedLog retained;

  @BeforeEach
  void create() {
    retained = new RetainedLog(group);
  }

  @Test
  void keepsPurgedSegmentsAcrossARestart() throws IOException {
    purge(10, 15);

    RetainedLog restarted = load();

    assertThat(restarted.firstIndex(20)).isEqualTo(10);
    assertThat(restarted.segmentOf(17))
        .extracting(LogEntryProto::getIndex)
        .containsExactly(15L, 16L, 17L, 18L, 19L);
    assertThat(restarted.segmentOf(9)).isEmpty();
    assertThat(restarted.segmentOf(20)).isEmpty();
  }

  @Test
  void entriesBeforeAGapAreUnavailable() throws IOException {
    purge(10, 15, 20);
    assertThat(retained.firstIndex(26)).isEqualTo(26);

    Files.delete(file("log_15-19"));

    assertThat(load().firstIndex(25)).isEqualTo(20);
    assertThat(file("log_10-14")).doesNotExist();
  }

  @Test
  void addingASegmentTwiceKeepsTheEarlierOnes() throws IOException {
    purge(10, 15);

    purge(15, 20);

    assertThat(retained.firstIndex(25)).isEqualTo(10);
  }

  @Test
  void corruptSegmentIsDeletedInsteadOfSent() throws IOException {
    purge(10, 15, 20);
    byte[] content = Files.readAllBytes(file("log_15-19"));
    content[300] ^= 1;
    Files.write(file("log_15-19"), content);

    assertThat(retained.segmentOf(15)).isEmpty();
    assertThat(retained.firstIndex(25)).isEqualTo(20);
  }

  @Test
  void limitsSelectTheNewestSegments() throws IOException {
    purge(10, 15, 20);
    long two = Files.size(file("log_15-19")) + Files.size(file("log_20-24"));

    assertThat(retained.bytesFrom(19)).isEqualTo(two);
    assertThat(retained.firstWithin(2 * two, 3)).isZero();
    assertThat(retained.firstWithin(two, 3)).isEqualTo(15);
    assertThat(retained.firstWithin(two - 1, 3)).isEqualTo(20);
    assertThat(retained.firstWithin(2 * two, 1)).isEqualTo(20);
    assertThat(retained.firstWithin(-1, 3)).isEqualTo(25);
    assertThat(retained.afterSegmentsUpTo(9)).isZero();
    assertThat(retained.afterSegmentsUpTo(15)).isEqualTo(20);
  }

  @Test
  void trimmingKeepsTheSegmentOfTheFirstNeededEntry() throws IOException {
    purge(10, 15, 20);

    retained.trim(19);

    assertThat(retained.firstIndex(25)).isEqualTo(15);
    assertThat(file("log_10-14")).doesNotExist();
  }

  private RetainedLog load() throws IOException {
    RetainedLog loaded = new RetainedLog(group);
    loaded.load();
    return loaded;
  }

  private Path file(String name) {
    return group.resolve("tmp/retained").resolve(name);
  }

  /** Retains and purges segments of five entries each. */
  private void purge(int... firstIndexes) throws IOException {
    Path current = Files.createDirectories(group.resolve("current"));
    for (int first : firstIndexes) {
      Files.write(
          current.resolve("log_" + first + "-" + (first + 4)), new LogSegment(first, 5, 100).bytes);
    }
    retained.add(LogFiles.segmentsIn(current));
    DurableFiles.deleteTree(current);
  }
}

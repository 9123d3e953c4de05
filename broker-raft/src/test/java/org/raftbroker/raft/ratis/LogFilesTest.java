package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.io.CorruptedFileException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class LogFilesTest {
  private static final long NO_SNAPSHOT = -1;

  @TempDir Path group;
  private Path current = Path.of("");

  @BeforeEach
  void makeCurrent() throws IOException {
    current = Files.createDirectory(group.resolve("current"));
  }

  @Test
  void repairIsNoOpWithoutLog() throws IOException {
    LogFiles files = new LogFiles(group.resolve("new"));

    assertThat(files.repair(NO_SNAPSHOT)).isZero();
    assertThatCode(() -> files.requireComplete(NO_SNAPSHOT, -1)).doesNotThrowAnyException();
  }

  @Test
  void truncatesTornTail() throws IOException {
    closed(0, 5);
    LogSegment open = new LogSegment(5, 3, 600);
    byte[] torn = open.bytes.clone();
    torn[open.end() - 1] = 0;
    torn[open.end() - 2] = 0;
    Files.write(current.resolve("log_inprogress_5"), torn);

    assertThat(new LogFiles(group).repair(NO_SNAPSHOT)).isEqualTo(LogSegment.TERM);

    assertThat(current.resolve("log_inprogress_5")).hasSize(open.starts.get(2));
  }

  @Test
  void truncatesPreallocatedSpace() throws IOException {
    LogSegment open = new LogSegment(0, 3, 600);
    Files.write(current.resolve("log_inprogress_0"), open.bytes);

    new LogFiles(group).repair(NO_SNAPSHOT);

    assertThat(current.resolve("log_inprogress_0")).hasBinaryContent(open.closed());
  }

  @Test
  void leavesCorruptionForRatisToReject() throws IOException {
    LogSegment open = new LogSegment(0, 3, 600);
    byte[] damaged = open.bytes.clone();
    damaged[open.starts.get(1) + 20] ^= 4;
    Path file = Files.write(current.resolve("log_inprogress_0"), damaged);
    LogFiles files = new LogFiles(group);

    assertThat(files.repair(NO_SNAPSHOT)).isZero();

    assertThatCode(() -> files.requireComplete(NO_SNAPSHOT, 2)).doesNotThrowAnyException();
    assertThat(file).hasBinaryContent(damaged);
  }

  @Test
  void redoesLostRenameOfCompleteSegment() throws IOException {
    LogSegment first = new LogSegment(0, 5, 100);
    Files.write(current.resolve("log_inprogress_0"), first.bytes);
    Files.write(current.resolve("log_inprogress_5"), new LogSegment(5, 2, 100).bytes);

    new LogFiles(group).repair(NO_SNAPSHOT);

    assertThat(current.resolve("log_0-4")).hasBinaryContent(first.closed());
    assertThat(names()).containsExactly("log_0-4", "log_inprogress_5");
  }

  @Test
  void toleratesMissingEntriesCoveredBySnapshot() throws IOException {
    closed(0, 5);
    closed(10, 5);
    LogFiles files = new LogFiles(group);

    files.repair(9);

    assertThat(names()).containsExactly("log_10-14");
    assertThatCode(() -> files.requireComplete(9, 9)).doesNotThrowAnyException();
  }

  @Test
  void rejectsMissingEntriesNotCoveredBySnapshot() throws IOException {
    closed(0, 5);
    closed(10, 5);

    new LogFiles(group).repair(8);

    assertThat(names()).containsExactly("log_0-4", "log_10-14");
  }

  @Test
  void treatsLogBehindStoreAsCorrupt() throws IOException {
    closed(0, 5);
    LogFiles files = new LogFiles(group);
    files.repair(NO_SNAPSHOT);

    assertThatCode(() -> files.requireComplete(NO_SNAPSHOT, 4)).doesNotThrowAnyException();
    assertThatThrownBy(() -> files.requireComplete(NO_SNAPSHOT, 5))
        .isInstanceOf(CorruptedFileException.class)
        .hasMessageContaining("the log ends at entry 4, but the store has applied 5");
  }

  @Test
  void treatsGapBetweenStoreAndLogAsCorruption() throws IOException {
    closed(10, 5);
    LogFiles files = new LogFiles(group);
    files.repair(5);

    assertThatCode(() -> files.requireComplete(5, 9)).doesNotThrowAnyException();
    assertThatThrownBy(() -> files.requireComplete(5, 8))
        .isInstanceOf(CorruptedFileException.class)
        .hasMessageContaining("the log begins at entry 10, but the store has applied only 8");
  }

  @Test
  void deletesLogThatEndsBeforeSnapshot() throws IOException {
    closed(0, 5);
    LogFiles files = new LogFiles(group);
    files.repair(4);

    files.dropIfBehind(4);
    assertThat(names()).containsExactly("log_0-4");

    files.dropIfBehind(20);
    assertThat(names()).isEmpty();
  }

  @Test
  void trimmingDeletesOnlyOldestSegmentsBeforeSnapshot() throws IOException {
    for (int first = 10; first < 30; first += 5) {
      closed(first, 5);
    }
    Files.write(current.resolve("log_inprogress_30"), new LogSegment(30, 2, 100).bytes);
    LogFiles files = new LogFiles(group);

    RetainedLog retained = new RetainedLog(group);

    files.shorten(NO_SNAPSHOT, 0, retained);
    assertThat(names()).hasSize(5);

    files.shorten(24, Files.size(current.resolve("log_15-19")), retained);
    assertThat(names()).hasSize(4).startsWith("log_15-19");

    files.shorten(24, 0, retained);
    assertThat(names()).containsExactly("log_20-24", "log_25-29", "log_inprogress_30");

    files.shorten(31, 0, retained);
    assertThat(retained.firstIndex(30)).isEqualTo(10);
    assertThat(names()).containsExactly("log_inprogress_30");
  }

  @Test
  void purgeStepSizeGrowsWithLogSize() throws IOException {
    for (int first = 0; first < 600; first += 2) {
      closed(first, 2);
    }
    LogFiles files = new LogFiles(group);

    assertThat(files.nextToDrop(1)).isEqualTo(-1);
    assertThat(files.nextToDrop(7)).isEqualTo(5);
    assertThat(files.nextToDrop(100)).isEqualTo(19);
    assertThat(files.nextToDrop(600)).isEqualTo(59);
  }

  private void closed(long first, int entries) throws IOException {
    Files.write(
        current.resolve("log_" + first + "-" + (first + entries - 1)),
        new LogSegment(first, entries, 100).closed());
  }

  private List<String> names() throws IOException {
    try (Stream<Path> files = Files.list(current)) {
      return files.map(file -> file.getFileName().toString()).sorted().toList();
    }
  }
}

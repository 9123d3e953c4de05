package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.proto.log.LogEntry;
import org.raftbroker.proto.log.LogStep;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.proto.log.LogSubmission.CommandCase;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.storage.rocksdb.StoreRows;

/**
 * Verifies that this build can read and reproduce the data written at each feature level. See
 * src/test/golden/README.md.
 */
final class GoldenDataTest {
  private static final String CHANGED =
      "%s: released rules and rows change only with a new feature level";
  private static final RocksStores STORES = new RocksStores(StoreConfig.DEFAULT, 1);

  @TempDir Path directory;

  @BeforeAll
  static void recordIfAsked(@TempDir Path scratch) throws IOException {
    if (System.getenv("RECORD_GOLDEN_DATA") == null) {
      return;
    }
    for (GoldenLog log : logs(FeatureLevel.supported())) {
      try (RocksShardStore store = STORES.open(Files.createTempDirectory(scratch, "store"))) {
        Files.write(log.beside("outcomes"), log.replay(store));
        Files.write(log.beside("rows"), StoreRows.of(store));
        Files.write(log.beside("answers"), GoldenLog.responses(store.reader()));
      }
    }
    GoldenLog log = embedded(FeatureLevel.supported());
    Path root = scratch.resolve("node");
    try (GoldenDirectory node = new GoldenDirectory(root, STORES)) {
      node.commit(log.entries());
      // Capture the files before the store flushes its write buffers, to simulate a crash.
      Files.write(log.beside("killed"), GoldenDirectory.pack(root));
    }
    Files.write(log.beside("stopped"), GoldenDirectory.pack(root));
  }

  @AfterAll
  static void closeStores() {
    STORES.close();
  }

  @Test
  void replayingGoldenLogsReproducesRecordedResults() throws IOException {
    for (int level : levels()) {
      for (GoldenLog log : logs(level)) {
        try (RocksShardStore store = STORES.open(Files.createTempDirectory(directory, "store"))) {
          assertRecorded(log.replay(store), log.beside("outcomes"));
          assertRecorded(StoreRows.of(store), log.beside("rows"));
          assertRecorded(GoldenLog.responses(store.reader()), log.beside("answers"));
          assertThat(store.view().level()).isEqualTo(level);
        }
      }
    }
  }

  @Test
  void goldenDirectoriesReturnRecordedResponses() throws IOException {
    for (int level : levels()) {
      GoldenLog log = embedded(level);
      for (String end : List.of("stopped", "killed")) {
        Path root = directory.resolve(end + level);
        GoldenDirectory.unpack(Files.readAllLines(log.beside(end)), root);

        try (GoldenDirectory node = new GoldenDirectory(root, STORES)) {
          assertRecorded(GoldenLog.responses(node.shard.reader()), log.beside("answers"));
        }
      }
    }
  }

  @Test
  void newestGoldenDataCoversAllCommandAndStepTypes() throws IOException {
    Set<CommandCase> commands = EnumSet.of(CommandCase.COMMAND_NOT_SET);
    Set<LogStep.Kind> steps = EnumSet.of(LogStep.Kind.UNRECOGNIZED);
    for (GoldenLog log : logs(FeatureLevel.supported())) {
      for (LogEntry entry : log.protos()) {
        for (LogSubmission submission : entry.getSubmissionsList()) {
          commands.add(submission.getCommandCase());
          submission.getAdvanceGroup().getStepsList().forEach(step -> steps.add(step.getKind()));
        }
      }
    }

    assertThat(commands).contains(CommandCase.values());
    assertThat(steps).contains(LogStep.Kind.values());
  }

  @Test
  void newestGoldenDataCoversAllRowTypes() throws Exception {
    Set<Character> kinds = new HashSet<>();
    for (GoldenLog log : logs(FeatureLevel.supported())) {
      Files.readAllLines(log.beside("rows")).forEach(row -> kinds.add(row.charAt(0)));
    }

    assertThat(kinds).containsAll(StoreRows.kinds());
  }

  private static void assertRecorded(List<String> lines, Path file) throws IOException {
    assertThat(lines).as(CHANGED, file).containsExactlyElementsOf(Files.readAllLines(file));
  }

  private static int[] levels() {
    return IntStream.rangeClosed(FeatureLevel.FIRST, FeatureLevel.supported()).toArray();
  }

  private static List<GoldenLog> logs(int level) {
    return Stream.of("embedded", "archived", "split")
        .limit(level < FeatureLevel.SPLITS ? 2 : 3)
        .map(name -> log(level, name))
        .toList();
  }

  private static GoldenLog embedded(int level) {
    return log(level, "embedded");
  }

  private static GoldenLog log(int level, String name) {
    return new GoldenLog(Path.of("src/test/golden", "level-" + level, name + ".txtpb"));
  }
}

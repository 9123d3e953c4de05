package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.ToLongFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Progress;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.storage.rocksdb.StoreRows;

/** Splits the golden stores, which contain every row type. */
class PruningTest {
  /** The kinds of rows that belong to one subject and never expire. */
  private static final String OF_SUBJECTS = "SNGVDTMRrYEF";

  @TempDir Path directory;

  @ParameterizedTest
  @CsvSource({"embedded, true", "archived, true", "embedded, false", "archived, false"})
  void splitHalvesTogetherContainExactlyTheOriginalData(String log, boolean isCurrentLevel)
      throws IOException {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore parent = stores.open(directory.resolve("parent"))) {
      new GoldenLog(Path.of("src/test/golden/level-1", log + ".txtpb")).replay(parent);
      apply(parent, Command.markArchived(parent.appliedIndex()));
      apply(
          parent,
          Command.raiseLevel(isCurrentLevel ? FeatureLevel.supported() : FeatureLevel.SPLITS));
      if (isCurrentLevel) {
        // Convert the removal rows of level 1, which pruning would leave behind as orphans.
        apply(parent, Command.expire(1_000));
      }
      List<String> rows = rowsOfSubjects(parent);
      List<String> listed = listed(parent);
      List<Long> counts = counts(parent);
      parent.checkpoint(directory.resolve("child"));

      try (RocksShardStore child = stores.open(directory.resolve("child"))) {
        Entry split = entry(parent, new SplitShard(HashRange.ALL, Map.of()));
        child.write(Applier.applyInChild(child.view(), split));
        parent.write(Applier.apply(parent.view(), split).changes());

        assertThat(listed(parent, child)).as("at once").isEqualTo(listed);
        for (RocksShardStore half : List.of(parent, child)) {
          while (half.reader().split().isPruning()) {
            apply(half, Command.pruneSubjects());
          }
        }
        assertThat(listed(parent, child)).isEqualTo(listed);
        assertThat(rowsOfSubjects(parent, child)).isEqualTo(rows);
        assertThat(counts(parent, child)).isEqualTo(counts);
      }
    }
  }

  @Test
  void pruningResumesAfterRestart() throws IOException {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1)) {
      List<Subject> subjects =
          IntStream.range(0, 2_500).mapToObj(i -> new Subject("orders." + i)).toList();
      try (RocksShardStore store = stores.open(directory.resolve("0"))) {
        apply(store, Command.raiseLevel(FeatureLevel.supported()));
        apply(
            store,
            new Command.AppendBatch(
                subjects.stream().map(one -> ThreeReplicas.message(one, "a")).toList()));
        apply(store, new SplitShard(HashRange.ALL, Map.of()));
        store.checkpoint(directory.resolve("1"));
      }
      for (int step = 1; step <= 3; step++) {
        try (RocksShardStore store = stores.open(directory.resolve("" + step))) {
          assertThat(store.reader().split().isPruning()).isTrue();
          apply(store, Command.pruneSubjects());
          store.checkpoint(directory.resolve("" + (step + 1)));
        }
      }

      try (RocksShardStore store = stores.open(directory.resolve("4"))) {
        assertThat(store.reader().split().isPruning()).isFalse();
        assertThat(store.view().allSubjects("", subjects.size()))
            .containsExactlyElementsOf(
                subjects.stream().filter(HashRange.ALL.kept()::contains).sorted().toList());
      }
    }
  }

  private static Entry entry(RocksShardStore store, Command command) {
    return new Entry(
        1, store.appliedIndex() + 1, 0, List.of(new Submission(Submission.NO_ORIGIN, 0, command)));
  }

  private static void apply(RocksShardStore store, Command command) {
    store.write(Applier.apply(store.view(), entry(store, command)).changes());
  }

  private static List<String> rowsOfSubjects(RocksShardStore... stores) {
    return Stream.of(stores)
        .flatMap(store -> StoreRows.of(store).stream())
        .filter(row -> OF_SUBJECTS.indexOf(row.charAt(0)) >= 0)
        .sorted()
        .toList();
  }

  /** Returns the per-subject entries in the stores' listings. */
  private static List<String> listed(RocksShardStore... stores) {
    List<String> lines = new ArrayList<>();
    for (RocksShardStore store : stores) {
      ShardReader reader = store.reader();
      GoldenLog.responses(reader).stream()
          .filter(line -> line.matches("(subject| ) .*"))
          .forEach(lines::add);
      reader.removalsDue(99).forEach(due -> lines.add(due.toString()));
      reader.aging(0, 99).forEach(aging -> lines.add(aging.toString()));
      for (Group group : reader.groups("", 99)) {
        for (int bucket = 0; bucket < group.buckets(); bucket++) {
          reader
              .pending(Pending.start(group.epoch(), bucket), 99)
              .forEach(due -> lines.add(due.toString()));
        }
      }
    }
    return lines.stream().sorted().toList();
  }

  private static List<Long> counts(RocksShardStore... stores) {
    Stream<Long> ofGroups =
        Stream.<ToLongFunction<Progress>>of(
                Progress::backlog,
                Progress::settled,
                Progress::removed,
                Progress::stoppedSubjects,
                Progress::deadLetters)
            .map(count ->
                Stream.of(stores)
                    .flatMap(store -> store.reader().groups("", 99).stream())
                    .map(Group::progress)
                    .mapToLong(count)
                    .sum());
    long subjects = Stream.of(stores).mapToLong(RocksShardStore::subjects).sum();
    return Stream.concat(Stream.of(subjects), ofGroups).toList();
  }
}

package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** Compares the cursors of a real store with a map, while deltas retire and epochs end. */
final class CursorRowsTest {

  private static final Group GROUP =
      new Group("g", LogGroupSettings.getDefaultInstance(), 1, 1, 1, 1, 0, 0);
  private static final int EPOCHS = 3;
  private static final int SUBJECTS = 20;

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final RocksShardStore store;
  private long logIndex;

  CursorRowsTest(@TempDir Path directory) {
    store = stores.open(directory);
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 3_000, 1 << 20})
  void eachCursorIsTheLastOneWrittenAlsoAfterARestart(long maxBytes) throws RocksDBException {
    Random random = new Random(maxBytes);
    Map<CursorKey, Long> expected = new HashMap<>();
    CursorRows rows = new CursorRows(store.db, maxBytes);
    for (int entry = 0; entry < 1_000; entry++) {
      Map<CursorKey, Long> moved = new HashMap<>();
      for (int i = random.nextInt(6); i > 0; i--) {
        moved.put(key(random.nextInt(EPOCHS), random.nextInt(SUBJECTS)), random.nextLong(1, 1_000));
      }
      List<Long> ended = random.nextInt(40) == 0 ? List.of(random.nextLong(EPOCHS)) : List.of();
      write(rows, moved, ended);
      expected.putAll(moved);
      expected.keySet().removeIf(key -> ended.contains(key.epoch()));
      rows = random.nextInt(10) == 0 ? new CursorRows(store.db, maxBytes) : rows;

      for (int i = 0; i < EPOCHS * SUBJECTS; i++) {
        CursorKey key = key(i % EPOCHS, i / EPOCHS);
        assertThat(rows.get(key).firstId())
            .as("%s after entry %s", key, entry)
            .isEqualTo(expected.getOrDefault(key, 1L));
      }
    }
  }

  @Test
  void aBusyCursorHasNoRowAndDeltasDoNotPileUp() throws RocksDBException {
    CursorRows rows = new CursorRows(store.db, 3_000);
    write(rows, Map.of(key(1, 1), 7L), List.of());

    for (long id = 1; id <= 100; id++) {
      write(rows, Map.of(key(1, 2), id), List.of());
    }

    assertThat(keys(Rows.CURSOR)).map(key -> Rows.text(key, 1)).containsExactly("s1");
    assertThat(keys(Rows.DELTA)).hasSizeBetween(1, 20);
  }

  private List<byte[]> keys(byte tag) {
    return store.db.keys(store.db.rows, Rows.numbers(tag), Rows.after(tag));
  }

  private void write(CursorRows rows, Map<CursorKey, Long> firstIds, List<Long> endedEpochs)
      throws RocksDBException {
    Map<CursorKey, Cursor> cursors = new HashMap<>();
    firstIds.forEach(
        (key, id) ->
            cursors
                .computeIfAbsent(key, rows::get)
                .apply(GROUP, Step.of(Step.Kind.SEEK, key.subject(), id)));
    try (WriteBatch batch = new WriteBatch()) {
      Runnable written =
          rows.write(
              batch,
              ++logIndex,
              new GroupChanges(Map.of(), cursors, Map.of(), Map.of(), endedEpochs, List.of()));
      store.db.write(batch);
      written.run();
    }
  }

  private static CursorKey key(long epoch, int subject) {
    return new CursorKey(epoch, new Subject("s" + subject));
  }
}

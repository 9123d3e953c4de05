package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.group.Pending;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Checks a real store's delta tables against in-memory maps, while deltas are retired and epochs
 * end.
 */
final class DeltaRowsTest {

  private static final int EPOCHS = 3;
  private static final int SUBJECTS = 20;

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final RocksShardStore store;
  private long logIndex;

  DeltaRowsTest(@TempDir Path directory) {
    store = stores.open(directory);
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 3_000, 1 << 20})
  void returnsLastWrittenValueEvenAfterRestart(long maxBytes) throws RocksDBException {
    Random random = new Random(maxBytes);
    Map<CursorKey, Long> expected = new HashMap<>();
    DeltaRows rows = open(maxBytes);
    for (int entry = 0; entry < 1_000; entry++) {
      Map<CursorKey, Long> moved = new HashMap<>();
      for (int i = random.nextInt(6); i > 0; i--) {
        moved.put(key(random.nextInt(EPOCHS), random.nextInt(SUBJECTS)), random.nextLong(5));
      }
      List<Long> ended = random.nextInt(40) == 0 ? List.of(random.nextLong(EPOCHS)) : List.of();
      write(rows, moved, ended);
      expected.putAll(moved);
      expected.keySet().removeIf(key -> ended.contains(key.epoch()));
      rows = random.nextInt(10) == 0 ? open(maxBytes) : rows;

      for (int i = 0; i < EPOCHS * SUBJECTS; i++) {
        CursorKey key = key(i % EPOCHS, i / EPOCHS);
        assertThat(Optional.ofNullable(rows.get(key)).map(Rows::valueOf).orElse(0L))
            .as("%s after entry %s", key, entry)
            .isEqualTo(expected.getOrDefault(key, 0L));
      }
    }
  }

  @Test
  void busySubjectIsStoredOnlyInBoundedDeltas() throws RocksDBException {
    DeltaRows rows = open(3_000);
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

  @ParameterizedTest
  @ValueSource(longs = {0, 3_000, 1 << 20})
  void listsPendingWorkByDueTimeAcrossDeltasAndRows(long maxBytes) throws RocksDBException {
    Random random = new Random(maxBytes);
    Map<CursorKey, Pending> expected = new HashMap<>();
    PendingRows rows = new PendingRows(store.db, () -> maxBytes);
    for (int entry = 0; entry < 1_000; entry++) {
      Map<CursorKey, Optional<Pending>> changed = new HashMap<>();
      for (int i = random.nextInt(6); i > 0; i--) {
        int subject = random.nextInt(SUBJECTS);
        CursorKey key = key(random.nextInt(EPOCHS), subject);
        changed.put(
            key,
            Optional.of(new Pending(key.epoch(), subject % 2, random.nextInt(9), key.subject()))
                .filter(any -> random.nextInt(3) > 0));
      }
      List<Long> ended = random.nextInt(40) == 0 ? List.of(random.nextLong(EPOCHS)) : List.of();
      try (WriteBatch batch = new WriteBatch()) {
        Runnable written = rows.write(batch, ++logIndex, changed, ended);
        store.db.write(batch);
        written.run();
      }
      changed.forEach((key, after) -> expected.compute(key, (same, before) -> after.orElse(null)));
      expected.keySet().removeIf(key -> ended.contains(key.epoch()));
      rows = random.nextInt(10) == 0 ? new PendingRows(store.db, () -> maxBytes) : rows;

      Pending from =
          new Pending(
              random.nextInt(EPOCHS), random.nextInt(2), random.nextInt(4), new Subject("s1"));
      assertThat(rows.list(from, 5, HashRange.ALL))
          .isEqualTo(
              expected.values().stream()
                  .filter(each ->
                      each.epoch() == from.epoch()
                          && each.bucket() == from.bucket()
                          && each.compareTo(from) >= 0)
                  .sorted()
                  .limit(5)
                  .toList());
    }
  }

  /**
   * Regression test: a listing missed or repeated a subject that moved within memory, or between
   * memory and the rows.
   */
  @ParameterizedTest
  @ValueSource(longs = {0, 3_000, 1 << 20})
  void listsEachSubjectOnceWhileDueTimesChange(long maxBytes) throws RocksDBException {
    Random random = new Random(maxBytes);
    PendingRows rows = new PendingRows(store.db, () -> maxBytes);
    for (int subject = 0; subject < SUBJECTS; subject++) {
      schedule(rows, key(1, subject), 0);
    }
    AtomicBoolean isDone = new AtomicBoolean();

    CompletableFuture<Void> reads =
        CompletableFuture.runAsync(
            () -> {
              while (!isDone.get()) {
                assertThat(rows.list(Pending.start(1, 0), 2 * SUBJECTS, HashRange.ALL))
                    .isSorted()
                    .map(Pending::subject)
                    .doesNotHaveDuplicates()
                    .hasSize(SUBJECTS);
              }
            },
            Thread.ofPlatform().daemon()::start);
    try {
      for (int entry = 0; entry < 10_000; entry++) {
        schedule(rows, key(1, random.nextInt(SUBJECTS)), random.nextInt(9));
      }
    } finally {
      isDone.set(true);
    }

    assertThat(reads).succeedsWithin(Duration.ofSeconds(30));
  }

  private void schedule(PendingRows rows, CursorKey key, long dueMillis) throws RocksDBException {
    Pending pending = new Pending(key.epoch(), 0, dueMillis, key.subject());
    try (WriteBatch batch = new WriteBatch()) {
      Runnable written =
          rows.write(batch, ++logIndex, Map.of(key, Optional.of(pending)), List.of());
      store.db.write(batch);
      written.run();
    }
  }

  private DeltaRows open(long maxBytes) {
    return new DeltaRows(
        store.db, Rows.CURSOR, Rows.DELTA, () -> maxBytes, new DeltaRows.Observer() {});
  }

  /** Writes numeric values as one log entry. A value of 0 deletes the key. */
  private void write(DeltaRows rows, Map<CursorKey, Long> values, List<Long> endedEpochs)
      throws RocksDBException {
    try (WriteBatch batch = new WriteBatch()) {
      Runnable written =
          rows.write(
              batch,
              ++logIndex,
              values,
              value -> value == 0 ? DeltaRows.DELETED : Rows.value(value),
              endedEpochs);
      store.db.write(batch);
      written.run();
    }
  }

  private static CursorKey key(long epoch, int subject) {
    return new CursorKey(epoch, new Subject("s" + subject));
  }
}

package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import java.nio.file.Path;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;

final class GarbageTrackerTest {
  private static final int MIB = 1 << 20;
  private static final long ROOM = 100 * MIB;
  private static final Subject ORDERS = new Subject("orders");

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final Random random = new Random(1);

  @TempDir Path directory;

  @AfterEach
  void close() {
    stores.close();
  }

  @Test
  void reclaimsDataDeletedBeforeRestart() {
    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      publish(store, 1, 12);
      store.db.flush();
      entry(store, 2).expire(100).write();
      store.db.flush();
    }

    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      assertThat(store.diskBytes()).isGreaterThan(12 * MIB);
      IntStream.range(0, GarbageTracker.CHECKS).forEach(check -> store.compact(0, false, ROOM));

      assertThat(store.diskBytes()).as("with a block of the write buffer").isLessThan(4 * MIB);
      assertThat(store.compact(0, true, ROOM)).as("anything left").isFalse();
    }
  }

  @Test
  void compactsSteadyStateStoreOnlyWhenUrgent() {
    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      for (int second = 1; second <= 2 * GarbageTracker.CHECKS; second++) {
        publish(store, second, 5);
        entry(store, second + 1).expire(100).write();

        assertThat(store.compact(0, false, ROOM)).isFalse();
      }

      assertThat(store.compact(0, true, ROOM)).isTrue();
    }
  }

  /**
   * Regression test: one compaction rewrote everything while a snapshot still pinned the old files.
   */
  @Test
  void compactionStopsAtItsSpaceBudget() {
    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      for (int file = 0; file < 8; file++) {
        publish(store, 1, 1);
        entry(store, 1).append(ORDERS, randomBody()).write();
        store.db.flush();
        store.db.compact(
            store.db.messages, Rows.messageKey(1, 2 * file + 1), Rows.messageKey(1, 99));
      }
      for (int file = 0; file < 8; file++) {
        entry(store, 2).expire(1).write();
        store.db.flush();
      }

      int calls = 0;
      while (store.compact(0, true, 2 * MIB)) {
        calls++;
      }

      assertThat(calls).isGreaterThan(2);
      assertThat(store.diskBytes()).isLessThan(12 * MIB);
    }
  }

  private byte[] randomBody() {
    byte[] body = new byte[MIB];
    random.nextBytes(body);
    return body;
  }

  /** Publishes messages that expire a millisecond later. */
  private void publish(RocksShardStore store, long timeMillis, int mebibytes) {
    for (int i = 0; i < mebibytes; i++) {
      entry(store, timeMillis).append(ORDERS, randomBody(), timeMillis + 1).write();
    }
  }
}

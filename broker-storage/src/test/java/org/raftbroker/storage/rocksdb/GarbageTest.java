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

final class GarbageTest {
  private static final int MIB = 1 << 20;
  private static final Subject ORDERS = new Subject("orders");

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final Random random = new Random(1);

  @TempDir Path directory;

  @AfterEach
  void close() {
    stores.close();
  }

  @Test
  void whatWasDeletedBeforeARestartIsFreedAfterIt() {
    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      publish(store, 1, 12);
      store.db.flush();
      entry(store, 2).expire(100).write();
      store.db.flush();
    }

    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      assertThat(store.diskBytes()).isGreaterThan(12 * MIB);
      IntStream.range(0, Garbage.CHECKS).forEach(check -> store.compact(false));

      assertThat(store.diskBytes()).as("with a block of the write buffer").isLessThan(4 * MIB);
      assertThat(store.compact(true)).as("anything left").isFalse();
    }
  }

  @Test
  void aStoreThatReceivesAsMuchAsItDeletesIsCompactedOnlyIfThatIsUrgent() {
    try (RocksShardStore store = stores.open(directory.resolve("store"))) {
      for (int second = 1; second <= 2 * Garbage.CHECKS; second++) {
        publish(store, second, 5);
        entry(store, second + 1).expire(100).write();

        assertThat(store.compact(false)).isFalse();
      }

      assertThat(store.compact(true)).isTrue();
    }
  }

  /** Publishes messages that expire a millisecond later. */
  private void publish(RocksShardStore store, long timeMillis, int mebibytes) {
    for (int i = 0; i < mebibytes; i++) {
      byte[] body = new byte[MIB];
      random.nextBytes(body);
      entry(store, timeMillis).append(ORDERS, body, timeMillis + 1).write();
    }
  }
}

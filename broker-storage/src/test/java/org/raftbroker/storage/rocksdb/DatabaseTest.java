package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.FlushOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

final class DatabaseTest {
  private static final byte[] KEY = {1};

  @TempDir Path directory;

  @Test
  void throttledWritesMakeProgressWhileCompactionIsBehind() throws RocksDBException {
    RocksDB db = RocksDB.open(directory.toString());
    ColumnFamilyHandle messages =
        db.createColumnFamily(new ColumnFamilyDescriptor(Rows.MESSAGES_FAMILY));
    try (ColumnFamilyOptions unused = new ColumnFamilyOptions();
        Database database =
            new Database(db, List.of(db.getDefaultColumnFamily(), messages), unused, directory)) {
      leaveFilesUnmerged(db);
      FutureTask<Boolean> writes =
          new FutureTask<>(() -> database.whileOpen("write", () -> writeLargeBatches(database)));

      new Thread(writes).start();

      try {
        assertThat(writes).succeedsWithin(Duration.ofSeconds(20));
        assertThat(db.getLongProperty("rocksdb.actual-delayed-write-rate")).isPositive();
      } finally {
        db.continueBackgroundWork();
      }
    }
  }

  private static void leaveFilesUnmerged(RocksDB db) throws RocksDBException {
    try (FlushOptions flush = new FlushOptions()) {
      for (int i = 0; i < 2; i++) {
        db.put(KEY, KEY);
        db.flush(flush);
      }
    }
    db.pauseBackgroundWork();
    db.setOptions(
        MutableColumnFamilyOptions.builder()
            .setLevel0FileNumCompactionTrigger(2)
            .setLevel0SlowdownWritesTrigger(2)
            .build());
  }

  private static boolean writeLargeBatches(Database database) throws RocksDBException {
    for (int i = 1; i <= 20; i++) {
      try (WriteBatch batch = new WriteBatch()) {
        batch.put(KEY, new byte[i % 2 == 0 ? 500_000 : 50_000]);
        database.write(batch);
      }
    }
    return true;
  }
}

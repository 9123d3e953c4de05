package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Target;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

final class DeadRangesTest {
  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private Database db;
  private DeadRanges ranges;

  /** Writes one file for each of three subjects. */
  @BeforeEach
  void open(@TempDir Path directory) throws RocksDBException {
    db = stores.open(directory).db;
    for (int subject = 1; subject <= 3; subject++) {
      try (WriteBatch batch = new WriteBatch()) {
        batch.put(db.messages, Rows.messageKey(subject, 100), new byte[1]);
        db.write(batch);
      }
      db.flush();
    }
    ranges = load();
  }

  @AfterEach
  void close() {
    db.close();
    stores.close();
  }

  @Test
  void storesTheOldestRemovalOfEachAffectedFile() throws RocksDBException {
    add(1, 5, 7);
    add(1, 50, 8);
    add(3, 5, 9);
    add(3, 6, 4);

    assertThat(oldestIndexes()).containsExactly(7L, 4L);
  }

  @Test
  void erasesALargeRangeFileByFile() throws RocksDBException {
    ranges.addAll();
    List<Target> targets = ranges.targets();

    for (int done = 1; done <= targets.size(); done++) {
      var _ = targets.get(done - 1).eraser().applyAsLong(0);

      assertThat(load().targets()).hasSize(targets.size() - done);
    }
    assertThat(targets).hasSizeGreaterThan(2);
  }

  @Test
  void keepsARangeWithARemovalThatTheErasureHasMissed() throws RocksDBException {
    add(1, 5, 7);
    Target target = ranges.targets().get(0);
    add(1, 6, 9);

    var _ = target.eraser().applyAsLong(8);

    assertThat(oldestIndexes()).containsExactly(9L);
  }

  private void add(long subject, long id, long logIndex) throws RocksDBException {
    ranges.add(Rows.messageKey(subject, id), Rows.messageKey(subject, id + 1), logIndex);
  }

  private DeadRanges load() {
    return new DeadRanges(db, db.messages, 1);
  }

  private List<Long> oldestIndexes() {
    return load().targets().stream().map(Target::oldestIndex).toList();
  }
}

package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.SubjectState;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

final class SettingsRowsTest {
  private static final SubjectSettings FEW_MESSAGES = new SubjectSettings(0, 0, 5, 0, 0);
  private static final SubjectSettings SMALL_BODIES = new SubjectSettings(0, 10, 0, 0, 0);

  /** Regression test: every replica kept all subject settings on the heap, without a limit. */
  @Test
  void settingsThatDoNotFitIntoMemoryAreReadFromDisk(@TempDir Path directory)
      throws RocksDBException {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore store = stores.open(directory)) {
      SettingsRows rows = new SettingsRows(store.subjectRows, () -> 300);

      Subject first = write(store, rows, 1, SMALL_BODIES);
      Subject second = write(store, rows, 2, FEW_MESSAGES);

      assertThat(rows.get(second)).isEqualTo(FEW_MESSAGES);
      assertThat(rows.get(new Subject("other"))).isEqualTo(SubjectSettings.DEFAULT);
      assertThat(rows.maxBodyBytesInMemory(second)).hasValue(0);

      Subject third = write(store, rows, 3, SMALL_BODIES);

      assertThat(rows.get(third)).isEqualTo(SMALL_BODIES);
      assertThat(rows.maxBodyBytesInMemory(third)).isEmpty();
      assertThat(rows.maxBodyBytesInMemory(first)).hasValue(10);
    }
  }

  private static Subject write(
      RocksShardStore store, SettingsRows rows, long number, SubjectSettings settings)
      throws RocksDBException {
    Subject subject = new Subject("s" + number);
    try (WriteBatch batch = new WriteBatch()) {
      batch.put(Rows.subjectKey(subject.name()), Rows.subjectValue(SubjectState.first(number, 1)));
      batch.put(Rows.numbers(Rows.SETTINGS, number), Rows.settingsValue(settings));
      store.db.write(batch);
    }
    rows.remember(subject, settings);
    return subject;
  }
}

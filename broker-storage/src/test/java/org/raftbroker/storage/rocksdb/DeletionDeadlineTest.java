package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class DeletionDeadlineTest {
  @ParameterizedTest
  @CsvSource({"0, PT24H", "432000, PT240H", "9000000, PT720H"})
  void growsWithAllStoresOfTheNode(long mibPerStore, Duration expected, @TempDir Path directory) {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 2);
        RocksShardStore first = stores.open(directory.resolve("first"));
        RocksShardStore second = stores.open(directory.resolve("second"))) {
      DeletionDeadline deadline = stores.deletionDeadline();

      deadline.onOpened(first.db, mibPerStore << 20);
      deadline.onOpened(second.db, mibPerStore << 20);

      assertThat(deadline.inForce()).isEqualTo(expected);
    }
  }
}

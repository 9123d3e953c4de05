package org.raftbroker.raft.staging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.ratis.RatisLogFormat;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

class StagedShardsTest {
  private static final long FINALIZED_MILLIS = 2_000;
  private static final LogFormat FORMAT = new RatisLogFormat();

  @TempDir Path directory;

  @Test
  void olderVersionCanRestoreToPointBeforeUpgradeFinalization() throws IOException {
    try (DataDirectory data =
            DataDirectory.open(
                directory.resolve("data"), "test", "n1", 1, false, DiskConfig.DEFAULT);
        RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1)) {
      Path checkpoint = directory.resolve("checkpoint");
      try (RocksShardStore store = stores.open(directory.resolve("store"))) {
        store.checkpoint(checkpoint);
      }
      EncodedEntry before = raising(1, FeatureLevel.supported(), FINALIZED_MILLIS - 1);
      EncodedEntry finalizing = raising(2, FeatureLevel.supported() + 1, FINALIZED_MILLIS);

      try (StagedShards shards = new StagedShards(data, stores, FORMAT, Layout.of(1))) {
        shards.add(0, checkpoint);
        shards.apply(0, before, FINALIZED_MILLIS - 1);
        shards.apply(0, finalizing, FINALIZED_MILLIS - 1);
        Objects.requireNonNull(shards.replicas().get(0)).writeSnapshot();
        assertThat(FORMAT.snapshotIndex(data.staged(0))).isEqualTo(1);
      }
      try (StagedShards shards = new StagedShards(data, stores, FORMAT, Layout.of(1))) {
        shards.add(0, checkpoint);
        shards.apply(0, before, FINALIZED_MILLIS);
        assertThatThrownBy(() -> shards.apply(0, finalizing, FINALIZED_MILLIS))
            .hasMessageContaining("run a newer version");
      }
    }
  }

  private static EncodedEntry raising(long index, int level, long timeMillis) {
    Submission raise = new Submission(Submission.NO_ORIGIN, 0, Command.raiseLevel(level));
    return new EncodedEntry(
        1, index, ByteString.copyFrom(CommandCodec.encodeEntry(timeMillis, List.of(raise))));
  }
}

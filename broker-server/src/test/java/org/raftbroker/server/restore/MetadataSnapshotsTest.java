package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;
import static org.raftbroker.server.restore.TieredNode.FIRST_MAP;
import static org.raftbroker.server.restore.TieredNode.LAYOUT;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;

final class MetadataSnapshotsTest {
  private Instant now = Instant.parse("2030-01-01T00:00:00Z");

  @Test
  void snapshotWaitsUntilEveryShardIsArchivedPastItsEndAndTheClockSkew(@TempDir Path disk)
      throws InterruptedException {
    var catalog = new MemoryCatalog(ARCHIVE_ID);
    var databases =
        new DatabaseTier(catalog, new MemoryArchive(ARCHIVE_ID, () -> now.toEpochMilli()));
    try (var node = new TieredNode(disk, databases, Duration.ZERO, () -> now)) {
      node.setMap(FIRST_MAP.withId("first").withArchiveId(ARCHIVE_ID));
      var tables = catalog.recoveryTables();
      while (tables.pageHashes(LAYOUT.range(0)).isEmpty()) {
        step(node, 5_000);
      }
      long takenMillis = now.toEpochMilli();

      // An idle shard's recovery point trails the clock by the skew of one second.
      step(node, 1_999);
      assertThat(tables.snapshots()).isEmpty();
      step(node, 1);

      assertThat(tables.snapshots())
          .isNotEmpty()
          .allMatch(saved -> saved.takenAtMillis() == takenMillis);

      node.shards.forEach(TestShard::elect);
      step(node, 5_000);
      assertThat(tables.snapshots())
          .as("an election discards the next pending snapshot")
          .allMatch(saved -> saved.takenAtMillis() == takenMillis);
    }
  }

  private void step(TieredNode node, long millis) throws InterruptedException {
    now = now.plusMillis(millis);
    node.step(-1);
  }
}

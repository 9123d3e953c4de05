package org.raftbroker.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import java.nio.file.Path;
import java.util.EnumSet;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.LogPosition.Relation;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

final class LogPositionTest {
  private static final Subject ORDERS = new Subject("orders");

  @Test
  void coversOnlyCompleteDataOfTheSameShardAndIncarnation() {
    var archive = new LogPosition(0, 2, 9, 0, OptionalLong.of(5), 0);

    assertThat(archive.covers(at(0, 2, 5, 0))).isTrue();
    assertThat(archive.covers(at(0, 2, 6, 0))).as("later entry").isFalse();
    assertThat(archive.covers(at(1, 2, 5, 0))).as("other shard").isFalse();
    assertThat(archive.covers(at(0, 1, 5, 0))).as("earlier incarnation").isFalse();
    assertThat(archive.covers(at(0, 3, 5, 0))).as("later incarnation").isFalse();
    assertThat(at(0, 2, 9, 0).covers(at(0, 2, 5, 0))).as("unknown completeness").isFalse();
  }

  @Test
  void isContainedOnlyInALogThatHasTheSameEntry(@TempDir Path directory) {
    try (var stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore store = stores.open(directory)) {
      entry(store, 100).openArchive().append(ORDERS, new byte[1]).write();
      entry(store, 110).markArchived(0).write();
      entry(store, 120).append(ORDERS, new byte[1]).write();
      entry(store, 130).reserve(ORDERS, 1).write();

      Function<LogPosition, Relation> relation =
          position -> position.relationTo(store.reader(), 0, 1);

      assertThat(relation.apply(at(0, 1, 0, 100))).as("archived").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(0, 1, 1, 120))).as("no IDs").isEqualTo(Relation.DIVERGED);
      assertThat(relation.apply(at(0, 1, 2, 119))).as("same message").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(0, 1, 2, 0))).as("unknown time").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(0, 1, 2, 118))).as("other message").isEqualTo(Relation.DIVERGED);
      assertThat(relation.apply(at(0, 1, 3, 130))).as("same IDs").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(0, 1, 3, 125))).as("other IDs").isEqualTo(Relation.DIVERGED);
      assertThat(relation.apply(at(0, 1, 4, 140))).as("missing entry").isEqualTo(Relation.AHEAD);
      assertThat(relation.apply(at(0, 0, 9, 140))).as("predecessor").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(0, 2, 0, 100))).as("successor").isEqualTo(Relation.SUPERSEDED);
      assertThat(relation.apply(at(1, 1, -1, 0))).as("empty child").isEqualTo(Relation.CONTAINED);
      assertThat(relation.apply(at(1, 1, 0, 140))).as("missing split").isEqualTo(Relation.AHEAD);
      assertThat(at(1, 2, 9, 140).relationTo(store.reader(), 0, 2))
          .as("other shard")
          .isEqualTo(Relation.CONTAINED);
    }
  }

  /** Regression test: a healthy cluster fenced itself while it recorded an entry as archived. */
  @Test
  void staysContainedWhileItsEntryIsMarkedAsArchived(@TempDir Path directory) {
    try (var stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore store = stores.open(directory)) {
      entry(store, 100).openArchive().append(ORDERS, new byte[1]).write();
      var inCatalog = new AtomicLong();
      CompletableFuture<Void> archiver =
          CompletableFuture.runAsync(
              () -> {
                for (int i = 0; i < 2_000; i++) {
                  entry(store, 100).markArchived(inCatalog.get()).write();
                  entry(store, 100).append(ORDERS, new byte[1]).write();
                  inCatalog.set(store.appliedIndex());
                }
              },
              Thread.ofPlatform().daemon()::start);

      Set<Relation> seen = EnumSet.noneOf(Relation.class);
      do {
        seen.add(at(0, 1, inCatalog.get(), 100).relationTo(store.reader(), 0, 1));
      } while (!archiver.isDone());

      archiver.join();
      assertThat(seen).containsExactly(Relation.CONTAINED);
    }
  }

  private static LogPosition at(int shard, long incarnation, long logIndex, long timeMillis) {
    return new LogPosition(shard, incarnation, logIndex, timeMillis, OptionalLong.empty(), 0);
  }
}

package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.StoreException;

/** Tests that the store detects corrupt data on disk and never returns it. */
final class DamageTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final int MESSAGES = 500;

  @TempDir Path directory;
  private Path store;
  private Path table;
  private byte[] whole;

  @BeforeEach
  void aStoreOnDisk() throws IOException {
    store = directory.resolve("store");
    Random bodies = new Random(1);
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore open = stores.open(store)) {
      EntryWriter next = entry(open, 1_000).append(new Subject("other"), new byte[1]);
      for (int i = 0; i < MESSAGES; i++) {
        byte[] body = new byte[500];
        bodies.nextBytes(body);
        next.append(ORDERS, body);
      }
      next.write();
      open.checkpoint(directory.resolve("flushed"));
    }
    try (Stream<Path> files = Files.list(store)) {
      table =
          files
              .filter(f -> f.toString().endsWith(".sst"))
              .max(Comparator.comparingLong(f -> f.toFile().length()))
              .orElseThrow();
    }
    whole = Files.readAllBytes(table);
  }

  @Test
  @Tag("slow")
  void corruptSstByteNeverCausesIncorrectRead() throws IOException {
    List<StoredMessage> expected = readAll();
    Random random = new Random(2);
    int rejected = 0;

    for (int round = 0; round < 60; round++) {
      byte[] damaged = whole.clone();
      int at = random.nextInt(damaged.length);
      damaged[at] ^= (byte) (1 << random.nextInt(8));
      Files.write(table, damaged);

      try {
        assertThat(readAll())
            .as("byte %d flipped", at)
            .usingRecursiveFieldByFieldElementComparator()
            .isEqualTo(expected);
      } catch (StoreException e) {
        rejected++;
        assertThat(e.isDamage()).as("byte %d flipped: %s", at, e.getMessage()).isTrue();
        assertThat(e).hasMessageContaining(store.toString()).hasMessageContaining("is corrupt");
      }
    }

    // Corruption goes undetected only in the few bytes that are never read, such as statistics.
    assertThat(rejected).isGreaterThan(50);
  }

  @Test
  void detectsTruncatedSstFile() throws IOException {
    Files.write(table, Arrays.copyOf(whole, whole.length / 2));

    assertIsDamage();
  }

  @Test
  void detectsMissingSstFile() throws IOException {
    Files.delete(table);

    assertIsDamage();
  }

  private void assertIsDamage() {
    StoreException rejection = catchThrowableOfType(StoreException.class, this::readAll);

    assertThat(rejection.isDamage()).as("%s", rejection.getMessage()).isTrue();
    assertThat(rejection).hasMessageContaining(store.toString());
  }

  /** Reads all messages, with a scan and one by one. The caches start cold. */
  private List<StoredMessage> readAll() {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        RocksShardStore open = stores.open(store)) {
      assertThat(open.appliedIndex()).isZero();
      List<StoredMessage> messages = open.reader().read(ORDERS, 1, Integer.MAX_VALUE);
      for (StoredMessage message : messages) {
        assertThat(open.reader().message(ORDERS, message.id()))
            .usingRecursiveComparison()
            .isEqualTo(message);
      }
      assertThat(open.reader().firstIdAtOrAfter(ORDERS, 0)).isEqualTo(1);
      assertThat(messages).hasSize(MESSAGES);
      return messages;
    }
  }
}

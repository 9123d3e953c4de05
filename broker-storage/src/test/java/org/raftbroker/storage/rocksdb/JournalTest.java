package org.raftbroker.storage.rocksdb;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;

final class JournalTest {
  private static final Subject A = new Subject("orders.a");
  private static final Subject B = new Subject("orders.b");
  private static final byte[] BODY = new byte[100];
  private static final JournalPosition START = JournalPosition.at(0);

  /** The size of ten entries with one message each. */
  private static final long JOURNAL_BYTES = 290;

  private final RocksStores stores =
      new RocksStores(StoreConfig.DEFAULT, 1, 32 << 20, JOURNAL_BYTES, Long.MAX_VALUE);
  private RocksShardStore store;

  @TempDir Path directory;

  @BeforeEach
  void open() {
    store = stores.open(directory);
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @Test
  void pagesListEveryRangeOnceInPublishOrder() {
    entry(store, 1).append(A, BODY).append(A, BODY).append(B, BODY).append(A, BODY).write();
    entry(store, 1).append(B, BODY).reserve(B, 1).append(B, BODY).write();

    JournalPage first = read(START, 2);
    JournalPage second = read(first.next(), 2);
    JournalPage third = read(second.next(), 2);

    assertThat(ranges(first)).containsExactly("orders.a 1-2", "orders.b 1-1");
    assertThat(ranges(second)).containsExactly("orders.a 3-3", "orders.b 2-2");
    assertThat(ranges(third)).containsExactly("orders.b 4-4");
    assertThat(List.of(first, second, third))
        .map(JournalPage::isLast)
        .containsExactly(false, false, true);
    assertThat(read(third.next(), 2).ranges()).isEmpty();
  }

  @Test
  void resumesInTheMiddleOfARange() {
    entry(store, 1).append(B, BODY).append(A, BODY).append(A, BODY).append(A, BODY).write();
    JournalPosition middle = read(START, 9).ranges().get(1).position().plus(1);

    JournalPage page = read(middle, 9);

    assertThat(ranges(page)).containsExactly("orders.a 2-3");
    assertThat(page.ranges().get(0).position()).isEqualTo(middle);
  }

  @Test
  void listsOnlyTheSubjectsOfThePatternAndHashRange() {
    entry(store, 1)
        .append(new Subject("o"), BODY)
        .append(A, BODY)
        .append(new Subject("orders.a.b"), BODY)
        .write();

    for (HashRange half : List.of(HashRange.ALL.kept(), HashRange.ALL.child())) {
      JournalPage page =
          requireNonNull(store.reader().journal(START, SubjectPattern.of("orders.*"), half, 9));

      assertThat(ranges(page)).isEqualTo(half.contains(A) ? List.of("orders.a 1-1") : List.of());
    }
  }

  @Test
  void reportsDroppedHistoryInsteadOfSkippingItEvenAfterARestart() {
    entry(store, 1).atLevel(FeatureLevel.RECOVERY).write();
    for (int time = 1; time <= 10; time++) {
      entry(store, time).append(A, BODY).write();
    }
    JournalPosition sixth = read(START, 99).ranges().get(5).position();
    reopen();

    entry(store, 11).append(A, BODY).write();
    reopen();

    assertThat(store.reader().journal(JournalPosition.at(5), SubjectPattern.ALL, HashRange.ALL, 99))
        .isNull();
    assertThat(read(sixth, 99).ranges()).hasSize(6);
    assertThat(store.db.keys(store.db.rows, Rows.numbers(Rows.JOURNAL), Rows.after(Rows.JOURNAL)))
        .hasSize(6);
  }

  /** Regression test: beyond a fixed size, a wildcard replay had to read subject by subject. */
  @Test
  void coversAllLocalMessages() {
    for (int time = 1; time <= 100; time++) {
      entry(store, time).append(A, BODY).write();
      clean();
    }

    assertThat(read(START, 999).ranges()).hasSize(100);
  }

  @Test
  void omitsRemovedMessagesAndKeepsThePositionsOfTheOthers() {
    entry(store, 1).append(B, BODY).append(A, BODY, 2).append(B, BODY).append(A, BODY).write();
    entry(store, 1).append(A, BODY, 2).append(B, BODY).append(A, BODY, 2).write();
    JournalPage.Range kept = read(START, 99).ranges().get(3);
    fillNewerPart();
    entry(store, 2).expire(99).write();
    entry(store, 2).purge(B, store.reader().head(B)).remove(B).write();
    reopen();

    clean();

    assertThat(read(START, 99).ranges())
        .filteredOn(range -> range.position().timeMillis() == 1)
        .containsExactly(kept);
    assertThat(read(kept.position(), 99).ranges()).startsWith(kept);
    assertThat(read(kept.position().plus(1), 99).ranges()).doesNotContain(kept);
  }

  @Test
  void checksNothingUntilHalfOfTheMessagesAreRemoved() {
    fillNewerPart();
    fillNewerPart();

    entry(store, 2).purge(B, 11).remove(B).write();
    clean();
    assertThat(ranges(read(START, 99))).startsWith("orders.b 1-1");
    entry(store, 2).purge(B, 12).remove(B).write();
    clean();
    assertThat(ranges(read(START, 99))).startsWith("orders.b 13-13");
  }

  @Test
  void keepsItsSizeLimitWithAnArchive() {
    entry(store, 1).openArchive().append(A, BODY).write();

    fillNewerPart();

    assertThat(store.reader().journal(START, SubjectPattern.ALL, HashRange.ALL, 99)).isNull();
    assertThat(store.reader().fixedJournalStart()).isEmpty();
  }

  /** Regression test: with an archive, a replay of local messages read a block per message. */
  @Test
  void growsAndShrinksWithTheMessageLogOfAnArchivedShard() {
    byte[] large = new byte[2_000];
    entry(store, 1).openArchive().write();
    for (int time = 1; time <= 50; time++) {
      new Random(time).nextBytes(large);
      entry(store, time).append(A, large).write();
      store.flush();
    }
    assertThat(read(START, 99).ranges()).hasSize(50);

    entry(store, 50).evict(A, 50).remove(A).write();
    await().until(() -> store.compact(50, true, 1 << 20) && store.db.frameBytes() < 4_000);
    for (int i = 0; i < 20; i++) {
      entry(store, 51).append(B, BODY).write();
    }

    assertThat(store.reader().journal(START, SubjectPattern.ALL, HashRange.ALL, 99)).isNull();
  }

  @Test
  void keepsMessagesThatWereEvictedAfterAPassBecameDue() {
    entry(store, 1).append(A, BODY).write();
    fillNewerPart();
    entry(store, 2).purge(B, 12).remove(B).write();
    entry(store, 2).openArchive().evict(A, 1).remove(A).write();

    clean();

    assertThat(ranges(read(START, 99))).startsWith("orders.a 1-1").doesNotContain("orders.b 1-1");
  }

  @Test
  void doesNotClaimTheHistoryOfImportedSubjects() {
    entry(store, 5).atLevel(FeatureLevel.FIRST).adopt(A).write();

    assertThat(store.reader().journal(JournalPosition.at(4), SubjectPattern.ALL, HashRange.ALL, 9))
        .isNull();
  }

  private void fillNewerPart() {
    for (int i = 0; i < 12; i++) {
      entry(store, 2).append(B, BODY).write();
    }
  }

  private void clean() {
    store.compact(0, false, 1 << 20);
  }

  private void reopen() {
    store.db.flush();
    store.close();
    open();
  }

  private JournalPage read(JournalPosition from, int maxRanges) {
    return requireNonNull(
        store.reader().journal(from, SubjectPattern.ALL, HashRange.ALL, maxRanges));
  }

  private static List<String> ranges(JournalPage page) {
    return page.ranges().stream()
        .map(range -> range.subject().name() + " " + range.fromId() + "-" + range.toId())
        .toList();
  }
}

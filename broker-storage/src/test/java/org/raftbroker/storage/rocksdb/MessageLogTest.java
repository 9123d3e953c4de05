package org.raftbroker.storage.rocksdb;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.StoreException;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileMetaData;
import org.rocksdb.WriteBatch;

final class MessageLogTest {
  private static final int MIB = 1 << 20;
  private static final int SUBJECTS = 7;
  private static final Subject ORDERS = new Subject("orders");

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final Random random = new Random(1);
  private long now = 1;
  private RocksShardStore store;
  @TempDir Path directory;

  @BeforeEach
  void open() {
    store = stores.open(directory.resolve("store"));
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @Test
  void readsRowsOfBothKindsAndCreatesTheLogOnlyAtItsLevel() {
    entry(store, 1).atLevel(FeatureLevel.ISOLATION).append(ORDERS, body(1000)).write();
    assertThat(store.db.hasFrames()).isFalse();
    for (int id = 2; id <= 25; id++) {
      entry(store, id).atLevel(FeatureLevel.RECOVERY).append(ORDERS, body(id % 2 * 1000)).write();
    }
    var state = store.reader().subject(ORDERS);

    reopen();

    assertThat(frames()).isEqualTo(12);
    assertThat(store.reader().subject(ORDERS)).isEqualTo(state);
    assertThat(store.reader().firstIdAtOrAfter(ORDERS, 7)).isEqualTo(7);
    assertThat(store.reader().read(ORDERS, 1, MIB))
        .hasSize(25)
        .allSatisfy(read ->
            assertThat(store.reader().message(ORDERS, read.id()))
                .usingRecursiveComparison()
                .isEqualTo(read));
  }

  @Test
  void prefetchesOnlyShortAndCompleteBacklogRanges() {
    Subject mixed = new Subject("mixed");
    Subject expiring = new Subject("expiring");
    EntryWriter first = entry(store, 1);
    first.append(expiring, body(2000), 2).append(expiring, body(2000));
    first.append(mixed, body(10)).append(mixed, body(2000)).append(mixed, body(10));
    for (int i = 0; i < 9; i++) {
      first.append(ORDERS, body(10));
    }
    first.write();
    entry(store, 2).expire(99).write();
    List<BacklogRange> runs =
        List.of(backlogRange(expiring, 2), backlogRange(ORDERS, 9), backlogRange(mixed, 3));

    var found = store.reader().prefetchBacklog(runs);

    assertThat(found).containsOnlyKeys(runs.get(2));
    assertThat(found.get(runs.get(2)))
        .hasSize(3)
        .usingRecursiveComparison()
        .isEqualTo(store.reader().read(mixed, 1, MIB));
  }

  private BacklogRange backlogRange(Subject subject, int messages) {
    long number = requireNonNull(store.reader().subject(subject)).number();
    return new BacklogRange(1, subject, number, 1, messages, messages, 0);
  }

  @Test
  void keepsABatchOfOneSubjectInline() {
    EntryWriter next = entry(store, 1);
    for (int i = 0; i < 16; i++) {
      next.append(ORDERS, body(1000));
    }
    next.write();

    assertThat(frames()).isZero();
  }

  @Test
  void reclaimsSpaceAroundLongLivedMessagesWhileTheyAreRead() {
    publish(12, i -> i % 100 == 0);
    expire();

    CompletableFuture<Void> cleaning =
        CompletableFuture.runAsync(this::settle, Thread.ofPlatform().daemon()::start);
    do {
      assertThat(readable()).isEqualTo(120);
    } while (!cleaning.isDone());
    cleaning.join();

    reopen();
    assertThat(frames()).isEqualTo(readable()).isEqualTo(120);
    assertThat(store.db.files(store.db.frames()).mapToLong(SstFileMetaData::size).sum())
        .isLessThan(MIB / 4);
  }

  @Test
  void rewritesOnlyTheFilesWithGarbage() {
    publish(4, i -> true);
    List<String> untouched = files();
    publish(10, i -> i % 2 == 0);
    publish(4, i -> true);
    expire();

    settle();

    assertThat(frames()).isEqualTo(13_000);
    assertThat(files()).containsAll(untouched);
  }

  @Test
  void reclaimsSparseGarbageOnlyOnAFullDisk() {
    publishLarge(500, i -> i % 50 != 0);
    expire();
    settle();
    assertThat(frames()).isEqualTo(500);

    store.compact(now, true, 100 * MIB);

    assertThat(frames()).isEqualTo(490);
  }

  /** Regression test: each small removal made the cleaner read every file with some garbage. */
  @Test
  void smallRemovalLeavesOldFilesWithLittleGarbageAlone() {
    publish(8, i -> i % 4 != 0);
    expire();
    settle();
    List<String> old = files();

    publish(5, i -> false);
    expire();
    settle();

    assertThat(files()).containsExactlyInAnyOrderElementsOf(old);
  }

  /** Regression test: on a full disk, other removals kept interrupting the search for garbage. */
  @Test
  void rewritesTheMostProfitableFileFirst() {
    publish(1, i -> i % 10 != 0);
    publish(1, i -> i % 2 != 0);
    publish(1, i -> i % 5 != 0);
    store.db.compact(store.db.frames(), Rows.numbers(Rows.FRAME), Rows.after(Rows.FRAME));
    expire();

    store.compact(now, true, 1);
    assertThat(frames()).isEqualTo(2500);
    store.compact(now, true, 1);
    assertThat(frames()).isEqualTo(2300);
  }

  @Test
  void countsAreRebuiltFromACheckpoint() throws IOException {
    publish(10, i -> i % 2 == 0);
    expire();
    store.checkpoint(directory.resolve("checkpoint"));
    store.close();
    stores.restore(directory.resolve("checkpoint"), directory.resolve("copy"));
    store = stores.open(directory.resolve("copy"));

    settle();

    assertThat(frames()).isEqualTo(readable()).isEqualTo(5000);
  }

  @Test
  void reclaimsExpiredMessagesOfAnEarlierFeatureLevel() {
    entry(store, now).atLevel(FeatureLevel.RECOVERY).write();
    publish(10, i -> i % 2 == 0);
    expire();

    settle();

    assertThat(frames()).isEqualTo(readable()).isEqualTo(5000);
  }

  @Test
  void findsGarbageThatAnEarlierReleaseHasNotListed() throws RocksDBException {
    publish(12, i -> i % 2 == 0);
    expire();
    try (WriteBatch batch = new WriteBatch()) {
      batch.deleteRange(Rows.numbers(Rows.DEAD_FRAME), Rows.after(Rows.DEAD_FRAME));
      batch.delete(Rows.numbers(Rows.COLLECTOR));
      store.db.write(batch);
    }
    reopen();
    store.compact(now, false, 4 * MIB);
    entry(store, now).write(); // records the progress of the scan
    reopen();

    settle();

    assertThat(frames()).isEqualTo(readable()).isEqualTo(6000);
  }

  /** Regression test: the range excluded the message that expired, and the expiry left it alone. */
  @Test
  void deletesAMessageThatOneEntryBothExpiresAndRemoves() {
    entry(store, now).append(ORDERS, body(1000), now + 1).write();

    entry(store, ++now).expire(1).purge(ORDERS, 1).remove(ORDERS).write();

    assertThat(store.reader().stored(ORDERS, 1, MIB)).isEmpty();
    assertThat(
            store.db.keys(
                store.db.rows, Rows.numbers(Rows.DEAD_FRAME), Rows.after(Rows.DEAD_FRAME)))
        .isNotEmpty();
  }

  /** Regression test: the result depended on how far each replica had come with the deletion. */
  @Test
  void searchByTimeIgnoresDeferredRows() {
    int messages = (int) (MessageRemover.MAX_READ_BYTES / MIB) + 1;
    for (int i = 0; i < messages; i++) {
      entry(store, ++now).openArchive().append(ORDERS, body(MIB)).write();
    }
    entry(store, now).evict(ORDERS, messages).remove(ORDERS).write();
    long whileDeferred = store.reader().firstIdAtOrAfter(ORDERS, now);

    settle();

    assertThat(store.reader().firstIdAtOrAfter(ORDERS, now)).isEqualTo(whileDeferred);
  }

  @Test
  void removalBeyondTheReadLimitContinuesInTheBackground() {
    int messages = 2 * MessageRemover.MAX_READ_MESSAGES + 1;
    for (int i = 0; i < messages; i += 1000) {
      EntryWriter next = entry(store, now).append(new Subject("s0"), body(300));
      IntStream.range(i, Math.min(i + 1000, messages))
          .forEach(any -> next.append(ORDERS, body(300)));
      next.write();
    }

    entry(store, now).purge(ORDERS, messages).remove(ORDERS).append(ORDERS, body(300)).write();
    assertThat(store.reader().read(ORDERS, 1, MIB)).hasSize(1);
    assertThat(store.reader().stored(ORDERS, 1, 1, MIB)).as("not deleted yet").hasSize(1);
    reopen();
    settle();

    assertThat(store.reader().stored(ORDERS, 1, MIB)).hasSize(1);
    assertThat(frames()).isEqualTo(readable() + 1).isEqualTo(34);
  }

  /** Regression test: after a split, the first frames filled the node's write buffers. */
  @Test
  void newLogUsesTheCurrentBufferSize() throws RocksDBException {
    store.db.resizeBuffers(4 * MIB, 64 << 10);

    entry(store, 1).append(ORDERS, body(4000)).write();

    assertThat(store.db.frames().getDescriptor().getOptions().arenaBlockSize()).isEqualTo(64 << 10);
  }

  @Test
  void staysBoundedWhileWritesKeepPaceWithRemovals() {
    for (int second = 0; second < 30; second++) {
      publish(1, i -> false);
      expire();
      store.compact(now, false, 4 * MIB);
      assertThat(frames()).isLessThan(10_000);
    }
  }

  @Test
  void mergesTheFilesOfFrequentFlushes() {
    publish(1, i -> true);
    List<String> large = files();
    for (int i = 0; i < 60; i++) {
      entry(store, 1).append(ORDERS, body(300)).write();
      // Flushes, and waits until the file has moved down.
      store.db.compact(store.db.frames(), Rows.numbers(Rows.FRAME), Rows.after(Rows.FRAME));
      store.compact(now, false, 4 * MIB);
    }

    assertThat(files()).hasSizeLessThan(35).containsAll(large);
    assertThat(frames()).isEqualTo(1060);
  }

  @Test
  void crashAfterCleaningLeavesNoRowWithoutItsFrame() throws IOException {
    publish(1, i -> i == 0);
    expire(); // only in the write buffer
    assertThat(cleaner().clean(3, 1, MIB)).isTrue();

    stores.restore(directory.resolve("store"), directory.resolve("crashed"));
    store.close();
    store = stores.open(directory.resolve("crashed"));

    assertThat(readable()).isOne();
  }

  @Test
  void keepsAFrameWhoseRemovalHasNotBeenFlushed() {
    publish(1, i -> i == 0);
    long flushedIndex = store.appliedIndex();
    expire();

    new DeadFrames(store.db).delete(0, MessageLog.endOf(flushedIndex), flushedIndex);

    assertThat(frames()).isEqualTo(1000);
  }

  @Test
  void reportsAMissingFrameAsDamage() {
    publish(1, i -> true);
    deleteFrames(key -> Rows.number(key, 2) == 5);

    // Check the single read first: a range read retries for as long as the damage is unreported.
    assertThatThrownBy(() -> store.reader().message(new Subject("s0"), 5))
        .hasMessageContaining("no frame for message 5");
    assertThatThrownBy(this::readable)
        .isInstanceOfSatisfying(StoreException.class, e -> assertThat(e.isDamage()).isTrue());
  }

  @Test
  void prefetchOmitsExpiredMessagesWhoseFramesRemain() {
    publish(1, i -> i % 10 == 0);
    expire();
    JournalPage page =
        Objects.requireNonNull(
            store.reader().journal(JournalPosition.at(0), SubjectPattern.ALL, HashRange.ALL, 1000));

    assertThat(store.reader().prefetch(page.ranges()))
        .hasSize(100)
        .allSatisfy((range, messages) ->
            assertThat(messages)
                .singleElement()
                .usingRecursiveComparison()
                .isEqualTo(store.reader().message(range.subject(), range.fromId())));
  }

  @Test
  void prefetchReturnsTheSelectedMessagesAtAnyDensity() {
    publish(1, i -> true);
    deleteFrames(key -> Rows.number(key, 2) == 5);
    List<JournalPage.Range> all =
        Objects.requireNonNull(
                store
                    .reader()
                    .journal(JournalPosition.at(0), SubjectPattern.ALL, HashRange.ALL, 1000))
            .ranges();

    for (double density : List.of(1.0, 0.8, 0.5, 0.1)) {
      var selected = all.stream().filter(range -> random.nextDouble() < density).toList();

      assertThat(store.reader().prefetch(selected))
          .containsOnlyKeys(selected.stream().filter(range -> range.fromId() != 5).toList())
          .allSatisfy((range, messages) ->
              assertThat(messages.get(0).frame())
                  .isEqualTo(
                      store.reader().stored(range.subject(), range.fromId(), 1).get(0).frame()));
    }
  }

  @Test
  void readsAnIdRangeWithGapsUpToItsEnd() {
    publish(1, i -> i / SUBJECTS % 3 != 2);
    expire();

    for (long toId = 0; toId <= 20; toId++) {
      assertThat(store.reader().stored(new Subject("s0"), 1, toId, MIB))
          .map(StoredMessage::id)
          .isEqualTo(LongStream.rangeClosed(1, toId).filter(id -> id % 3 != 0).boxed().toList());
    }
  }

  /** Regression test: compaction rewrote such batches, which took a fifth of the CPU time. */
  @Test
  void storesTheLargeFramesOfABatchOfOneSubjectInTheLog() {
    EntryWriter next = entry(store, 1);
    for (int i = 0; i < 20; i++) {
      next.append(ORDERS, body(i % 2 == 0 ? 16_384 : 16_000));
    }

    next.write();

    assertThat(frames()).isEqualTo(10);
    assertThat(store.reader().read(ORDERS, 1, Integer.MAX_VALUE))
        .map(StoredMessage::id)
        .containsExactlyElementsOf(LongStream.rangeClosed(1, 20).boxed().toList());
  }

  @Test
  void keepsLargerFramesInlineWithAnArchive() {
    entry(store, 1).openArchive().append(ORDERS, body(512)).append(ORDERS, body(1024)).write();

    assertThat(frames()).isOne();
  }

  @Test
  void keepsLargerFramesInlineOnlyForTheSubjectsOfGroups() {
    entry(store, 1)
        .append(ORDERS, body(512))
        .append(ORDERS, body(1024))
        .append(new Subject("events"), body(512))
        .wakeGroup(ORDERS)
        .write();

    assertThat(frames()).isEqualTo(2);
  }

  @Test
  void noReadReturnsPurgedMessagesWhoseFramesRemain() {
    appendEntries(3);

    entry(store, now).purge(ORDERS, 2).write();

    assertThat(prefetchedIds()).containsExactly(3L);
    assertThat(store.reader().read(ORDERS, 1, MIB)).map(StoredMessage::id).containsExactly(3L);
    assertThat(store.reader().message(ORDERS, 2)).isNull();
    assertThat(store.reader().messageInMemory(ORDERS, 2)).isNull();
    assertThat(store.reader().message(ORDERS, 3))
        .isNotNull()
        .usingRecursiveComparison()
        .isEqualTo(store.reader().messageInMemory(ORDERS, 3));
  }

  @Test
  void prefetchLeavesEvictedMessagesToTheArchive() {
    entry(store, now).openArchive().write();
    appendEntries(3);

    entry(store, now).markArchived(store.appliedIndex()).evict(ORDERS, 2).write();

    assertThat(prefetchedIds()).containsExactly(3L);
  }

  @Test
  void prefetchOmitsSubjectsThatASplitHasMoved() {
    appendEntries(1);
    HashRange kept = HashRange.ALL.kept();

    entry(store, now).split(kept.contains(ORDERS) ? HashRange.ALL.child() : kept).write();

    assertThat(prefetchedIds()).isEmpty();
  }

  @Test
  void prefetchReturnsOnlyCompleteRanges() {
    entry(store, now).append(ORDERS, body(300)).append(ORDERS, body(300)).write();
    entry(store, now).append(ORDERS, body(300)).append(ORDERS, body(300), now + 1).write();
    entry(store, now).append(ORDERS, body(1000)).append(ORDERS, body(1)).write();
    assertThat(prefetchedIds()).as("ID 6 is inline").containsExactly(1L, 2L, 3L, 4L);

    expire();
    assertThat(prefetchedIds()).containsExactly(1L, 2L);

    entry(store, now).purge(ORDERS, 1).write();
    assertThat(prefetchedIds()).isEmpty();
  }

  @Test
  void movesFramesOfAtLeast256BytesToTheLog() {
    for (int bytes = 220; bytes < 260; bytes++) {
      entry(store, now).append(ORDERS, body(bytes)).write();
    }

    List<StoredMessage> all = store.reader().read(ORDERS, 1, MIB);

    assertThat(all).map(message -> message.frame().length).contains(255, 256);
    assertThat(prefetchedIds())
        .hasSize(frames())
        .isEqualTo(
            all.stream()
                .filter(message -> message.frame().length >= 256)
                .map(StoredMessage::id)
                .toList());
  }

  @Test
  void readLimitCountsFramesRatherThanPointers() {
    appendEntries(5);

    assertThat(store.reader().read(ORDERS, 1, 1500)).hasSize(2);
  }

  @Test
  void messageRemovedDuringAReadIsNotDamage() {
    entry(store, now).append(ORDERS, body(1000), now + 1).write();
    byte[] key = Rows.messageKey(1, 1);
    var row = new Database.Row(key, Objects.requireNonNull(store.db.get(store.db.messages, key)));

    expire();
    deleteFrames(any -> true);

    assertThat(store.log.messages(ORDERS, List.of(row))).isNull();
  }

  @Test
  void nonBlockingReadLeavesAMissingFrameToTheBlockingRead() {
    appendEntries(1);
    deleteFrames(any -> true);

    assertThatThrownBy(() -> store.log.frame(1, 1)).isInstanceOf(StoreException.class);

    assertThat(store.log.frameInMemory(1, 1)).isSameAs(Database.NOT_IN_MEMORY);
  }

  @Test
  void nonBlockingReadReturnsAnInlineFrame() {
    entry(store, now).append(ORDERS, body(1)).write();

    assertThat(store.log.frameInMemory(1, 1)).isNotNull().isEqualTo(store.log.frame(1, 1));
  }

  /** Writes files of 1,000 messages of 1 KiB. The next {@link #expire} removes the unkept ones. */
  private void publish(int files, IntPredicate isKept) {
    for (int file = 0; file < files; file++) {
      EntryWriter next = entry(store, now);
      for (int i = 0; i < 1000; i++) {
        next.append(new Subject("s" + i % SUBJECTS), body(1024), isKept.test(i) ? 0 : now + 1);
      }
      next.write();
      store.db.flush();
    }
  }

  /** Like {@link #publish}, for messages of 16 KB in files of 50. */
  private void publishLarge(int messages, IntPredicate isKept) {
    for (int i = 1; i <= messages; i++) {
      entry(store, now).append(ORDERS, body(16_000), isKept.test(i) ? 0 : now + 1).write();
      if (i % 50 == 0) {
        store.db.flush();
      }
    }
  }

  private void expire() {
    entry(store, ++now).expire(Integer.MAX_VALUE).write();
  }

  private void settle() {
    for (int second = 0; second < 4 * GarbageTracker.CHECKS; second++) {
      store.compact(now, false, 4 * MIB);
    }
  }

  private int readable() {
    int count = 0;
    for (int i = 0; i < SUBJECTS; i++) {
      count += store.reader().read(new Subject("s" + i), 1, Integer.MAX_VALUE).size();
    }
    return count;
  }

  private int frames() {
    return store
        .db
        .keys(store.db.frames(), Rows.numbers(Rows.FRAME), Rows.after(Rows.FRAME))
        .size();
  }

  private List<String> files() {
    return store.db.files(store.db.frames()).map(SstFileMetaData::fileName).toList();
  }

  private void reopen() {
    store.db.flush();
    store.close();
    open();
  }

  private byte[] body(int bytes) {
    byte[] body = new byte[bytes];
    random.nextBytes(body);
    return body;
  }

  private void appendEntries(int count) {
    for (int i = 0; i < count; i++) {
      entry(store, now).append(ORDERS, body(1024)).write();
    }
  }

  private void deleteFrames(Predicate<byte[]> isDeleted) {
    byte[] from = Rows.numbers(Rows.FRAME);
    byte[] end = Rows.after(Rows.FRAME);
    store.db.flush();
    store.db.deleteFrames(
        from,
        end,
        tombstones -> {
          for (byte[] key : store.db.keys(store.db.frames(), from, end)) {
            if (isDeleted.test(key)) {
              tombstones.delete(key);
            }
          }
        });
  }

  private LogCleaner cleaner() {
    return new LogCleaner(store.db, new DeadFrames(store.db), store::appliedIndex);
  }

  private List<Long> prefetchedIds() {
    JournalPage page =
        Objects.requireNonNull(
            store.reader().journal(JournalPosition.at(0), SubjectPattern.ALL, HashRange.ALL, 1000));
    return store.reader().prefetch(page.ranges()).values().stream()
        .flatMap(List::stream)
        .map(StoredMessage::id)
        .sorted()
        .toList();
  }
}

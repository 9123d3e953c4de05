package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.ArchiveQuery;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

final class RecoveryRulesTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject INVOICES = new Subject("invoices");
  private static final long SKIP = 100_000_000;
  private static final long HOUR = 3_600_000;
  private static final IdSkip DEFAULT = new IdSkip(SKIP, true, 0);

  @TempDir Path directory;
  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private RocksShardStore store;
  private long nowMillis = 1_800_000_000_000L;

  @BeforeEach
  void open() {
    store = stores.open(directory.resolve("store"));
    apply(Command.raiseLevel(FeatureLevel.supported()));
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @Test
  void idsFitIntoInt32AfterTwentyRecoveriesFromDailyBackups() {
    publish(INVOICES);
    for (int i = 0; i < 20; i++) {
      assertThat(publish(ORDERS)).isEqualTo(i * SKIP + i + 1);
      nowMillis += 24 * HOUR;
      recover(DEFAULT);
    }

    assertThat(publish(INVOICES)).as("idle meanwhile").isEqualTo(20 * SKIP + 2);
    assertThat(publish(new Subject("new"))).isEqualTo(20 * SKIP + 1).isLessThan(Integer.MAX_VALUE);
  }

  @Test
  void skipsAdditionalIdsOnlyForHighThroughputSubjects() {
    publish(INVOICES);
    apply(Command.reserveIds(ORDERS, 3_600_000));
    nowMillis += 100 * HOUR;

    recover(DEFAULT);

    assertThat(publish(ORDERS)).isEqualTo(3_600_000 + 2 * 360_000_000 + 1);
    assertThat(publish(INVOICES)).isEqualTo(SKIP + 2);
  }

  @Test
  void secondRestoreOfSameBackupDoesNotReuseIds() {
    publish(ORDERS);

    recover(new IdSkip(SKIP, true, SKIP));

    assertThat(publish(ORDERS)).isEqualTo(2 * SKIP + 2);
  }

  @Test
  void recoveryOfLevel1StoreRaisesLevelAndSkipsIds() {
    startAtFirstLevel();
    publish(ORDERS);

    recover(DEFAULT);

    assertThat(store.reader().level()).isEqualTo(FeatureLevel.ISOLATION);
    assertThat(publish(ORDERS)).isEqualTo(SKIP + 2);
  }

  @Test
  void plannedMigrationSkipsNoIds() {
    publish(ORDERS);
    nowMillis += HOUR;

    recover(new IdSkip(0, false, 0));

    assertThat(List.of(publish(ORDERS), publish(INVOICES))).containsExactly(2L, 1L);
  }

  @Test
  void skipsIdsEvenIfRetentionDeletesSubjectBeforeNextPublish() {
    apply(
        Command.replaceRetention(
            1,
            List.of(new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1)),
            false));
    apply(Command.reserveIds(ORDERS, 7));
    nowMillis += HOUR;
    recover(DEFAULT);
    resumeRetention();

    apply(Command.applyRetention(List.of(ORDERS), List.of()));

    assertThat(store.reader().subject(ORDERS)).isNull();
    assertThat(publish(ORDERS)).isEqualTo(SKIP + 8);
  }

  @Test
  void retentionStaysPausedAfterRecoveryUntilResumed() {
    var limits = new SubjectSettings(0, 0, 1, 60, 0);
    apply(
        Command.replaceRetention(
            1, List.of(new RetentionPolicy(SubjectPattern.ALL, limits, false, 0)), false));
    publish(ORDERS);
    recover(DEFAULT);
    long id = publish(ORDERS);
    nowMillis += HOUR;

    apply(Command.applyRetention(List.of(ORDERS), List.of()));
    apply(Command.expire(100));

    assertThat(store.reader().read(ORDERS, 1, 1 << 20)).hasSize(2);

    resumeRetention();
    apply(Command.applyRetention(List.of(ORDERS), List.of()));

    assertThat(store.reader().firstId(ORDERS)).isEqualTo(id + 1);
    assertThat(store.reader().aging(0, 1)).isEmpty();
  }

  private void resumeRetention() {
    Retention resumed = store.reader().retention().resumed();
    apply(Command.replaceRetention(resumed.version(), resumed.policies(), resumed.isPaused()));
  }

  @Test
  void backlogExcludesExactlyTheSkippedIds() {
    var settings = LogGroupSettings.newBuilder().addSubjects("orders").build();
    apply(new Command.ReplaceGroup("g", 0, new Group("g", settings, 1, 2, 3, 0, 0, Progress.NONE)));
    for (int i = 0; i < 3; i++) {
      publish(ORDERS);
      publish(ORDERS);
      recover(DEFAULT);
    }
    assertThat(group().progress().backlog()).isEqualTo(6);

    apply(Command.purgeSubject(ORDERS, SKIP + 3));

    assertThat(group().progress().backlog()).isEqualTo(3);
    assertThat(group().settings().getPaused()).isTrue();
  }

  @Test
  void archiveQueriesExcludeIdsLostInRecovery() {
    startAtFirstLevel();
    apply(Command.openArchive(1));
    apply(Command.raiseLevel(FeatureLevel.supported()));
    publish(ORDERS);
    recover(DEFAULT);
    long id = publish(ORDERS);
    assertThat(store.reader().archive().hasTooManyIds()).isFalse();
    apply(Command.markArchived(store.appliedIndex()));
    apply(Command.evict(ORDERS, 1, id, EvictedRange.of(store.reader().read(ORDERS, 1, 1 << 20))));
    reopen();

    assertThat(ArchiveQuery.from(store.reader(), ORDERS, 1, nowMillis).toId()).isLessThan(2);
    assertThat(ArchiveQuery.from(store.reader(), ORDERS, 2, nowMillis))
        .isEqualTo(new ArchiveQuery(ORDERS, 2, id - 1, List.of()));
    assertThat(ArchiveQuery.from(store.reader(), ORDERS, id, nowMillis).expected()).hasSize(1);
  }

  @Test
  void reportsRollbackOnlyForLostIds() {
    publish(ORDERS);
    apply(Command.reserveIds(ORDERS, 5_000));
    long point = recoverAnHourLater();

    for (int i = 0; i < 2; i++) {
      assertThat(bounds().rollbackOf(5_002, null)).hasValue(point);
      assertThat(List.of(0L, 1L, 2L, 5_001L, SKIP + 5_001, SKIP + 5_002))
          .allSatisfy(id -> assertThat(bounds().rollbackOf(id, null)).isEmpty());
      publish(ORDERS);
    }
  }

  @Test
  void reportsRollbackForEntirelyLostSubject() {
    publish(INVOICES);
    long point = recoverAnHourLater();

    assertThat(bounds().rollbackOf(1, null)).hasValue(point);
    long id = publish(ORDERS);
    assertThat(bounds().rollbackOf(1, null)).hasValue(point);
    assertThat(bounds().rollbackOf(id - 1, null)).isEmpty();
  }

  @Test
  void reportsLostIdOnceWithItsRecoveryPoint() {
    publish(ORDERS);
    long first = recoverAnHourLater();
    long id = publish(ORDERS);
    long second = recoverAnHourLater();
    recoverAnHourLater();

    assertThat(bounds().rollbackOf(2, null)).hasValue(first);
    assertThat(bounds().rollbackOf(id, null)).isEmpty();
    assertThat(bounds().rollbackOf(id + 1, null)).hasValue(second);
    assertThat(bounds().rollbackOf(id + 1, second)).as("already notified").isEmpty();
    assertThat(bounds().rollbackOf(id + 1, 0L)).as("nothing received").isEmpty();
  }

  @Test
  void distinguishesPurgedMessagesFromLostMessages() {
    publish(ORDERS);
    long point = recoverAnHourLater();
    long id = publish(ORDERS);

    apply(Command.purgeSubject(ORDERS, id));

    assertThat(bounds().rollbackOf(1, null)).isEmpty();
    assertThat(bounds().rollbackOf(id, nowMillis)).isEmpty();
    assertThat(bounds().rollbackOf(2, point + 1)).hasValue(point);
  }

  @Test
  void distinguishesSubjectDeletedByRetentionFromLostSubject() {
    apply(
        Command.replaceRetention(
            1,
            List.of(new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1)),
            false));
    apply(Command.purgeSubject(ORDERS, publish(ORDERS)));
    nowMillis += HOUR;
    apply(Command.applyRetention(List.of(ORDERS), List.of()));
    apply(Command.applyRetention(List.of(ORDERS), List.of()));
    assertThat(store.reader().subject(ORDERS)).isNull();

    long point = recoverAnHourLater();

    assertThat(bounds().rollbackOf(1, null)).isEmpty();
    assertThat(bounds().rollbackOf(1, point - HOUR)).isEmpty();
    assertThat(bounds().rollbackOf(2, point + 1)).hasValue(point);
  }

  /** A restore from the databases reserves the IDs of unarchived messages. */
  @Test
  void reportsRollbackIfReceivedMessageWasRestoredAsReservedId() {
    publish(ORDERS);
    nowMillis += HOUR;
    apply(Command.reserveIds(ORDERS, 1));

    long point = recoverAnHourLater();

    assertThat(bounds().rollbackOf(1, point - HOUR)).isEmpty();
    assertThat(bounds().rollbackOf(2, point - 1)).hasValue(point);
  }

  @Test
  void deadLetterStillBlocksSubjectMissingFromCatalog() {
    startAtFirstLevel(); // as a restore from the databases does
    var settings = LogGroupSettings.newBuilder().addSubjects(">").setStopOnDeadLetter(true).build();
    apply(
        new Command.ReplaceGroup(
            "g", Group.NO_REVISION, new Group("g", settings, 1, 1, 1, 1, 0, Progress.NONE)));
    Cursor cursor = new Cursor();
    cursor.apply(
        group(),
        Step.deadLetter(
            LogDeadLetter.newBuilder().setSubject(ORDERS.name()).setId(1).setAttempts(1).build()));
    var page =
        LogMetadataPage.newBuilder()
            .addRows(
                LogMetadataPage.Row.newBuilder()
                    .setGroup("g")
                    .setSubject(ORDERS.name())
                    .setCursor(ByteString.copyFrom(cursor.encode())))
            .build();

    apply(
        Command.adoptSubjects(
            Incarnation.ofRecovery(nowMillis),
            RecoveryRules.missingStoppedSubjects(store.view(), page, HashRange.ALL)));
    store.write(
        new RecoveryRules(store.view(), 1, store.appliedIndex() + 1).loadRows(page, HashRange.ALL));
    recoverAnHourLater();

    assertThat(publish(ORDERS)).isGreaterThan(SKIP);
    assertThat(store.reader().cursor(group(), ORDERS).isStoppedBy(1)).isTrue();
  }

  /** Runs a recovery one hour later, and returns the recovery point. */
  private long recoverAnHourLater() {
    long point = store.reader().lastTimeMillis();
    nowMillis += HOUR;
    recover(DEFAULT);
    return point;
  }

  private SubjectBounds bounds() {
    return SubjectBounds.read(store.reader(), ORDERS);
  }

  private Group group() {
    return Objects.requireNonNull(store.reader().group("g"));
  }

  private void recover(IdSkip skip) {
    Recovery recovery = skip.decide(store.view(), store.view().lastTimeMillis(), nowMillis, false);
    store.write(
        new RecoveryRules(store.view(), 1, store.appliedIndex() + 1)
            .recover(recovery, HashRange.ALL, null));
    reopen();
  }

  /** Starts again with an empty log, which is at feature level 1. */
  private void startAtFirstLevel() {
    store.close();
    store = stores.open(directory.resolve("first-level"));
  }

  private void reopen() {
    Path checkpoint = directory.resolve("at-" + store.appliedIndex());
    store.checkpoint(checkpoint);
    store.close();
    store = stores.open(checkpoint);
  }

  private long publish(Subject subject) {
    return apply(
            new Command.AppendBatch(
                List.of(NewMessages.of(subject, ByteString.EMPTY, 0, Map.of(), null))))
        .id(0);
  }

  private Outcome apply(Command command) {
    Applied applied =
        Applier.apply(
            store.view(),
            new Entry(
                1,
                store.appliedIndex() + 1,
                nowMillis,
                List.of(new Submission(Submission.NO_ORIGIN, 0, command))));
    store.write(applied.changes());
    return applied.outcomes().get(0);
  }
}

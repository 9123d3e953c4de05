package org.raftbroker.raft.apply;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.deadLetter;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;

/** Tests how {@link RecoveryRules} rebuilds metadata. Like a restore, it starts at level 1. */
final class RecoveredMetadataTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject UNKNOWN = new Subject("unknown");
  private static final ByteString MAP = ByteString.copyFromUtf8("map");
  private static final long NEVER = EvictedRange.NEVER;

  private final TestStore store;

  RecoveredMetadataTest(@TempDir Path directory) {
    store = new TestStore(directory, FeatureLevel.FIRST);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @ParameterizedTest
  @CsvSource({"500, 500", "1, 2"})
  void versionsExceedBothTheStoredAndTheLostVersions(long recoveryMillis, long expected) {
    store.enableArchive();
    store.apply(
        Command.replaceClusterMap(0, ByteString.EMPTY),
        Command.replaceRetention(1, List.of(), false));

    store.recover(rules -> rules.recover(recoveryAt(recoveryMillis), HashRange.ALL, MAP));

    assertThat(store.view().archive().incarnation().number()).isEqualTo(expected);
    assertThat(store.view().retention().version()).isEqualTo(expected);
    assertThat(store.view().clusterMap().version()).isEqualTo(expected);
    assertThat(store.view().split()).isEqualTo(SplitState.NONE);
  }

  @Test
  void childRestoredFromItsParentPrunesAndAwaitsShardZerosPolicies() {
    store.createGroup(LogGroupSettings.newBuilder(), 0);

    store.recover(rules -> rules.recover(recoveryAt(500), HashRange.ALL.child(), null));

    assertThat(store.view().split().range()).isEqualTo(HashRange.ALL.child());
    assertThat(store.view().split().isPruning()).isTrue();
    assertThat(store.view().retention().version()).isEqualTo(Retention.STALE_VERSION);
    assertThat(store.group().revision()).isEqualTo(2);
  }

  @Test
  void headerRestoresTheMapRetentionAndGroupTotals() {
    Retention retention = Retention.NONE.after(recoveryAt(500));
    var group =
        new Group(
            "g",
            LogGroupSettings.newBuilder().addSubjects(">").build(),
            1,
            1,
            1,
            1,
            0,
            new Progress(1, 2, 3, 4, 5, null));
    var header =
        LogMetadataPage.newBuilder()
            .setClusterMap(MAP)
            .setRetention(retention.toProto())
            .addGroups(group.toProto())
            .build();

    store.recover(rules -> rules.loadHeader(header, store.nowMillis));

    assertThat(ByteString.copyFrom(store.view().clusterMap().content())).isEqualTo(MAP);
    assertThat(store.view().retention()).isEqualTo(retention);
    assertThat(store.view().lastTimeMillis()).isEqualTo(store.nowMillis + 1);
    assertThat(store.group().progress()).isEqualTo(new Progress(0, 2, 3, 0, 0, ""));
  }

  @Test
  void restoresTimersOnlyOfImportedSubjectsButDeadLettersOfAll() {
    adopt(catalogRow(1, 9, 0));
    store.createGroup(LogGroupSettings.newBuilder().setUnordered(true), 0);
    Cursor saved = new Cursor();
    saved.startAfter(5);
    var timer = LogMetadataPage.Timer.newBuilder().setId(3).setFailures(2).setDueMillis(7);

    for (Subject subject : List.of(ORDERS, UNKNOWN)) {
      load(row(subject).setCursor(ByteString.copyFrom(saved.encode())));
      load(row(subject).setTimer(timer));
      load(row(subject).setDeadLetter(requireNonNull(deadLetter(subject, 1).deadLetter())));
    }

    assertThat(store.cursor(ORDERS).lowWatermark()).isEqualTo(3);
    assertThat(store.reader().timer(store.group(), ORDERS, 3))
        .isEqualTo(new Cursor.Open(3, 2, 0, 7, 0));
    assertThat(store.cursor(UNKNOWN).isEmpty()).isTrue();
    assertThat(store.group().progress().deadLetters()).isEqualTo(2);
  }

  @Test
  void importsAMissingStoppedSubjectWithoutMessages() {
    store.createGroup(LogGroupSettings.newBuilder().setStopOnDeadLetter(true), 0);
    Cursor stopped = new Cursor();
    stopped.apply(store.group(), deadLetter(ORDERS, 1));
    var row = row(ORDERS).setCursor(ByteString.copyFrom(stopped.encode()));
    var page = LogMetadataPage.newBuilder().addRows(row).addRows(row(UNKNOWN)).build();

    RecoveryRules.missingStoppedSubjects(store.view(), page, HashRange.ALL)
        .forEach(missing -> adopt(missing.known()));
    load(row);

    assertThat(store.view().allSubjects("", 9)).containsExactly(ORDERS);
    assertThat(store.state(ORDERS).firstId()).isEqualTo(2);
    assertThat(store.group().progress().stoppedSubjects()).isOne();
    assertThat(RecoveryRules.missingStoppedSubjects(store.view(), page, HashRange.ALL)).isEmpty();
  }

  @Test
  void requiresArchivedMessagesUnlessTheyArePurgedReservedOrMayHaveExpired() {
    ArchivedSubject row = catalogRow(3, 12, 7);
    adopt(row, new ReservedRange(ORDERS, 10, 10));
    var saved =
        LogMetadataPage.SubjectRow.newBuilder()
            .setKnownToId(5)
            .addRanges(range(1, 2, NEVER).toProto())
            .addRanges(range(3, 3, NEVER).toProto())
            .addRanges(range(4, 5, store.nowMillis).toProto());

    expectMessages(row, saved.build());

    assertThat(store.view().evictedRanges(ORDERS, 1, 9))
        .containsExactly(range(3, 3, NEVER), range(8, 9, NEVER), range(11, 12, NEVER));
    assertThat(LongStream.rangeClosed(1, 12).filter(store.state(ORDERS)::isUnchecked))
        .containsExactly(6L, 7L);
  }

  @Test
  void requiresAllRetainedMessagesOfASubjectThatIsNewerThanTheSnapshot() {
    ArchivedSubject row = catalogRow(3, 12, 0);
    adopt(row);

    expectMessages(row, LogMetadataPage.SubjectRow.getDefaultInstance());

    assertThat(store.view().evictedRanges(ORDERS, 1, 9)).containsExactly(range(3, 12, NEVER));
  }

  @Test
  void treatsOnlyLongRetainedReservationsAsRecoveryGaps() {
    adopt(
        catalogRow(3_000, 9_000, 0),
        new ReservedRange(ORDERS, 1, 1_000),
        new ReservedRange(ORDERS, 2_001, 3_000),
        new ReservedRange(ORDERS, 4_001, 4_999));

    assertThat(store.state(ORDERS).kept().gaps())
        .containsExactly(new SubjectState.Gap(2_001, 3_000));
  }

  @Test
  void keepsTheLongestRecoveryGapsInIdOrder() {
    adopt(
        catalogRow(1, 200_000, 0),
        LongStream.rangeClosed(1, 65)
            .mapToObj(i -> new ReservedRange(ORDERS, 2_000 * i, 2_001 * i + 1_000))
            .toArray(ReservedRange[]::new));

    assertThat(store.state(ORDERS).kept().gaps())
        .map(SubjectState.Gap::fromId)
        .hasSize(64)
        .isSorted()
        .startsWith(4_000L);
  }

  @ParameterizedTest
  @CsvSource({"0, 0", "60, 9"})
  void importedMessagesAreSubjectToAgeAndByteLimits(int maxAgeSeconds, long agingId) {
    adopt(
        new ArchivedSubject(
            ORDERS, 9, 9, 9, 0, 9, 900, 1, 1, new SubjectSettings(0, 0, 0, maxAgeSeconds, 0)));

    assertThat(store.view().agingId(ORDERS)).isEqualTo(agingId);
    assertThat(store.view().lastSizeMark(ORDERS, 1, 900))
        .isEqualTo(new Changes.SizeMark(ORDERS, 9, 900));
  }

  private Recovery recoveryAt(long millis) {
    return new Recovery(0, store.nowMillis + 1, millis, 10, Map.of(), false, false);
  }

  private void adopt(ArchivedSubject row, ReservedRange... reserved) {
    store.apply(
        Command.adoptSubjects(
            Incarnation.ofRecovery(store.nowMillis),
            List.of(new AdoptedSubject(row, List.of(reserved), false))));
  }

  private void expectMessages(ArchivedSubject row, LogMetadataPage.SubjectRow saved) {
    store.apply(Command.openArchive(1), Command.raiseLevel(FeatureLevel.supported()));
    store.recover(rules -> rules.expectMessages(Map.of(row, saved)));
  }

  private void load(LogMetadataPage.Row.Builder row) {
    store.recover(
        rules -> rules.loadRows(LogMetadataPage.newBuilder().addRows(row).build(), HashRange.ALL));
  }

  private static LogMetadataPage.Row.Builder row(Subject subject) {
    return LogMetadataPage.Row.newBuilder().setGroup("g").setSubject(subject.name());
  }

  private static ArchivedSubject catalogRow(long firstId, long lastId, long expiringId) {
    return new ArchivedSubject(
        ORDERS,
        lastId,
        lastId,
        lastId,
        0,
        0,
        0,
        firstId,
        1,
        SubjectSettings.DEFAULT,
        0,
        expiringId);
  }

  private static EvictedRange range(long fromId, long toId, long expiresMillis) {
    return new EvictedRange(fromId, toId, expiresMillis, expiresMillis, false);
  }
}

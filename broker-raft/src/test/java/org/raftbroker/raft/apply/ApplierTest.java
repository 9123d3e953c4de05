package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.log.LogSubmission.CommandCase;
import org.raftbroker.raft.SampleCommands;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

final class ApplierTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject INVOICES = new Subject("invoices");
  private static final long HOUR = 3_600_000;

  @TempDir Path directory;
  private RocksStores stores;
  private RocksShardStore store;

  @BeforeEach
  void open() {
    stores = new RocksStores(StoreConfig.DEFAULT, 1);
    store = stores.open(directory.resolve("store"));
    apply(0, Command.raiseLevel(FeatureLevel.supported()));
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @Test
  void everyCommandTypeCanBeAppliedAndEncoded() {
    Set<CommandCase> untested = EnumSet.allOf(CommandCase.class);
    for (Command command : SampleCommands.ONE_OF_EACH) {
      List<Submission> submissions = List.of(new Submission(0, 0, command));
      assertThat(CommandCodec.fromProto(CommandCodec.toProto(submissions).getSubmissionsList()))
          .isEqualTo(submissions);
      assertThat(apply(1_000, command)).isNotNull();
      untested.remove(CommandCodec.toProto(submissions).getSubmissions(0).getCommandCase());
    }
    assertThat(untested).containsExactly(CommandCase.COMMAND_NOT_SET);
  }

  @Test
  void featureLevelNeverDecreases() {
    startAtFirstLevel();
    assertThat(apply(1, Command.raiseLevel(2))).isEqualTo(ids(2));
    assertThat(apply(2, Command.raiseLevel(1))).isEqualTo(ids(2));
  }

  @Test
  void replacesClusterMapOnlyIfBaseVersionMatches() {
    assertThat(apply(1, Command.replaceClusterMap(0, ByteString.copyFromUtf8("a"))))
        .isEqualTo(ids(1));
    assertThat(apply(2, Command.replaceClusterMap(0, ByteString.copyFromUtf8("b"))))
        .isEqualTo(ids(0));
    assertThat(
            applyEntry(
                    3,
                    unremembered(Command.replaceClusterMap(1, ByteString.copyFromUtf8("c"))),
                    unremembered(Command.replaceClusterMap(2, ByteString.copyFromUtf8("d"))))
                .outcomes())
        .containsExactly(ids(2), ids(3));
    assertThat(ByteString.copyFrom(store.reader().clusterMap().content()).toStringUtf8())
        .isEqualTo("d");
  }

  @Test
  void idsAfterRestoreStartAboveTimestampBasedFloor() {
    apply(1_000, append(message(ORDERS, "a"), message(ORDERS, "b")));
    apply(0, Command.skipIds());

    assertThat(apply(5_000, append(message(INVOICES, "x")))).isEqualTo(ids(5_000_001));
    assertThat(store.reader().head(ORDERS)).as("until its next id").isEqualTo(2);
    assertThat(apply(9_000, append(message(ORDERS, "c"), message(ORDERS, "d"))))
        .isEqualTo(ids(5_000_001, 5_000_002));
    assertThat(store.reader().isReserved(ORDERS, 3)).isTrue();
    assertThat(store.reader().read(ORDERS, 1, 1 << 20)).hasSize(4);
  }

  @Test
  void groupBacklogExcludesIdsSkippedByRestore() {
    var settings = LogGroupSettings.newBuilder().addSubjects("orders").build();
    apply(1, new ReplaceGroup("g", 0, new Group("g", settings, 1, 1, 1, 0, 0, Progress.NONE)));
    apply(2, append(message(ORDERS, "a"), message(ORDERS, "b")));
    apply(0, Command.skipIds());

    apply(1_800_000_000_000L, append(message(ORDERS, "c"), message(ORDERS, "d")));
    assertThat(Objects.requireNonNull(store.reader().group("g")).progress().backlog()).isEqualTo(4);

    apply(0, Command.purgeSubject(ORDERS, Long.MAX_VALUE));
    assertThat(Objects.requireNonNull(store.reader().group("g")).progress().backlog()).isZero();
  }

  @Test
  void idsStartAtOnePerSubject() {
    assertThat(apply(1, append(message(ORDERS, "a"), message(INVOICES, "x")))).isEqualTo(ids(1, 1));
    assertThat(apply(2, append(message(ORDERS, "b"), message(ORDERS, "c")))).isEqualTo(ids(2, 3));
    assertThat(apply(3, append(message(INVOICES, "y")))).isEqualTo(ids(2));
  }

  @Test
  void commandsSeeEarlierChangesInSameBatchOrEntry() {
    Applied applied =
        applyEntry(
            1_000,
            unremembered(append(message(ORDERS, "a"), message(ORDERS, "b"))),
            unremembered(Command.reserveIds(ORDERS, 2)),
            unremembered(append(message(ORDERS, "c"), message(INVOICES, "x"))));

    assertThat(applied.outcomes()).containsExactly(ids(1, 2), ids(4), ids(5, 1));
    int first = MessageFrame.checksum(0, 1, ByteString.copyFromUtf8("a"));
    int second = MessageFrame.checksum(first, 2, ByteString.copyFromUtf8("b"));
    int third = MessageFrame.checksum(second, 5, ByteString.copyFromUtf8("c"));
    SubjectState orders = applied.changes().subjects().get(ORDERS);
    assertThat(orders).isNotNull();
    assertThat(orders)
        .extracting(
            SubjectState::number,
            SubjectState::lastId,
            state -> state.head().messageId(),
            state -> state.head().checksum(),
            state -> state.head().reservedFrom(),
            state -> state.stored().messages())
        .containsExactly(1L, 5L, 5L, third, 0L, 3L);
    assertThat(applied.changes().subjects().get(INVOICES))
        .extracting(state -> state == null ? 0 : state.number())
        .isEqualTo(2L);
    assertThat(store.reader().message(ORDERS, 5))
        .usingRecursiveComparison()
        .isEqualTo(applied.changes().messages().get(2));
  }

  @Test
  void mergesAdjacentReservedRanges() {
    apply(1, append(message(ORDERS, "a")));
    assertThat(apply(2, Command.reserveIds(ORDERS, 3))).isEqualTo(ids(4));
    Applied applied = applyEntry(3, unremembered(Command.reserveIds(ORDERS, 2)));
    assertThat(applied.changes().reserved()).containsExactly(new ReservedRange(ORDERS, 2, 6));

    Applied split =
        applyEntry(
            4,
            unremembered(Command.reserveIds(ORDERS, 1)),
            unremembered(Command.reserveIds(ORDERS, 1)),
            unremembered(append(message(ORDERS, "b"))),
            unremembered(Command.reserveIds(ORDERS, 1)));

    assertThat(split.changes().reserved())
        .containsExactly(new ReservedRange(ORDERS, 2, 8), new ReservedRange(ORDERS, 10, 10));
    assertThat(apply(5, append(message(ORDERS, "c")))).isEqualTo(ids(11));
  }

  @Test
  void exhaustedIdsDoNotWrapAround() {
    store.write(
        changesWith(
            Map.of(ORDERS, SubjectState.first(1, 1).withReserved(1, Long.MAX_VALUE - 1, 1))));

    assertThatThrownBy(() -> apply(2, Command.reserveIds(ORDERS, 2)))
        .isInstanceOf(ArithmeticException.class);
    assertThat(apply(2, append(message(ORDERS, "last")))).isEqualTo(ids(Long.MAX_VALUE));
    assertThatThrownBy(() -> apply(3, append(message(ORDERS, "one more"))))
        .isInstanceOf(ArithmeticException.class);
  }

  @Test
  void computesExpirationTimeWhenMessageIsApplied() {
    apply(10_000, append(message(ORDERS, "a", 5), message(ORDERS, "b", 0)));
    apply(10_000, append(message(ORDERS, "c", Integer.MAX_VALUE)));

    assertThat(store.reader().read(ORDERS, 1, Integer.MAX_VALUE))
        .extracting(m -> m.expiresAtMillis(), m -> MessageFrame.expiresAtMillis(m.frame()))
        .containsExactly(
            tuple(15_000L, 15_000L),
            tuple(0L, 0L),
            tuple(10_000 + 1_000L * Integer.MAX_VALUE, 10_000 + 1_000L * Integer.MAX_VALUE));

    Applied early = applyEntry(14_999, unremembered(Command.expire(10)));
    assertThat(early.changes().expiredMessages()).isEmpty();
    // The second Expire is a no-op, because the first Expire has already removed the rows.
    Applied due =
        applyEntry(15_000, unremembered(Command.expire(10)), unremembered(Command.expire(10)));
    assertThat(due.outcomes()).containsExactly(Outcome.NO_IDS, Outcome.NO_IDS);
    assertThat(due.changes().expiredMessages()).hasSize(1);
    SubjectState state = store.view().subject(ORDERS);
    assertThat(state).isNotNull();
    assertThat(state).extracting(s -> s.stored().messages()).isEqualTo(2L);
    assertThat(apply(16_000, append(message(ORDERS, "d")))).isEqualTo(ids(4));
  }

  @Test
  void duplicateKeyReturnsOriginalIdWithinWindow() {
    assertThat(apply(1_000, append(keyed("a", "k", 10)))).isEqualTo(ids(1));
    assertThat(apply(10_999, append(keyed("a", "k", 10)))).isEqualTo(ids(1));
    assertThat(apply(10_999, append(keyed("other", "k", 10))))
        .isEqualTo(new Outcome(new long[] {1}, new int[] {0}));
    assertThat(store.reader().head(ORDERS)).isEqualTo(1);

    assertThat(apply(11_000, append(keyed("other", "k", 10)))).isEqualTo(ids(2));
    // Expiring the first use of the idempotency key must not remove its second use.
    apply(11_000, Command.expire(10));
    assertThat(apply(20_999, append(keyed("other", "k", 10)))).isEqualTo(ids(2));
  }

  @Test
  void deduplicatesKeysWithinABatch() {
    assertThat(
            apply(
                1_000,
                append(
                    keyed("a", "k", 10),
                    message(ORDERS, "b"),
                    keyed("a", "k", 10),
                    keyed("c", "k", 10),
                    keyed("a", "k2", 10))))
        .isEqualTo(new Outcome(new long[] {1, 2, 1, 1, 3}, new int[] {3}));
  }

  @Test
  void contentHashCoversBodyHeadersAndExpirationUnambiguously() {
    List<NewMessage> different =
        List.of(
            content("a", Map.of(), 0),
            content("a", Map.of(), 1),
            content("a\0000", Map.of(), 0),
            content("", Map.of(), 0),
            content("a", Map.of("k", "v"), 0),
            content("a", Map.of("k", "w"), 0),
            content("a", Map.of("kv", ""), 0),
            content("a", Map.of("k", "v", "k2", ""), 0),
            // A body that contains what looks like a separator and a header.
            content("a\0k\0v", Map.of(), 0),
            content("a", Map.of("k\0v", "\0"), 0));
    for (int i = 0; i < different.size(); i++) {
      NewMessage first = different.get(i);
      Subject subject = new Subject("subject" + i);
      for (int j = 0; j < different.size(); j++) {
        NewMessage repeat = different.get(j);
        Outcome outcome =
            apply(1_000, append(on(subject, first)), append(on(subject, repeat))).get(1);
        assertThat(outcome.isKeyReused(0)).as("%s, then %s", first, repeat).isEqualTo(i != j);
        assertThat(outcome.id(0)).isEqualTo(1);
      }
    }
  }

  @Test
  void appliesSubmissionsOnceAndInSequenceOrder() {
    Command command = append(message(ORDERS, "x"));

    assertThat(submit(1_000, 7, 1, command)).isEqualTo(ids(1));
    assertThat(submit(2_000, 7, 1, command)).as("again").isEqualTo(ids(1));
    assertThat(submit(2_000, 7, 3, command)).as("early").isEqualTo(Outcome.OUT_OF_ORDER);
    assertThat(submit(2_000, 7, 0, command)).as("never").isEqualTo(Outcome.OUT_OF_ORDER);
    assertThat(submit(2_000, 7, 2, command)).isEqualTo(ids(2));
    assertThat(submit(2_000, 7, 3, command)).isEqualTo(ids(3));
    assertThat(submit(2_000, 8, 2, command)).as("other").isEqualTo(Outcome.OUT_OF_ORDER);
    assertThat(submit(2_000, 8, 1, command)).isEqualTo(ids(4));
    for (long sequence = 4; sequence <= 20; sequence++) {
      submit(3_000, 7, sequence, command);
    }
    assertThat(submit(3_000, 7, 13, command)).as("remembered").isEqualTo(ids(14));
    assertThat(submit(3_000, 7, 12, command)).as("too old").isEqualTo(Outcome.OUT_OF_ORDER);
    assertThat(store.reader().head(ORDERS)).isEqualTo(21);
  }

  @Test
  void deduplicatesRetryWithinSameEntry() {
    Command command = append(message(ORDERS, "x"));

    Applied applied =
        applyEntry(
            1_000,
            new Submission(7, 1, command),
            new Submission(7, 3, command),
            new Submission(7, 1, command),
            new Submission(7, 2, command));

    assertThat(applied.outcomes()).containsExactly(ids(1), Outcome.OUT_OF_ORDER, ids(1), ids(2));
    assertThat(applied.changes().messages()).hasSize(2);
  }

  @Test
  void expiresIdleSessionWhenNewSessionAppears() {
    Command command = append(message(ORDERS, "x"));
    submit(1_000, 1, 1, command);
    submit(1_000 + HOUR, 2, 1, command);
    assertThat(store.view().origins()).as("an hour is not over").containsOnlyKeys(1L, 2L);

    submit(1_001 + HOUR, 2, 2, command);
    assertThat(store.view().origins()).as("no new origin").containsOnlyKeys(1L, 2L);

    submit(1_001 + HOUR, 3, 1, command);
    assertThat(store.view().origins()).containsOnlyKeys(2L, 3L);
  }

  /**
   * Regression test: each rejected submission left behind a producer session, and its cached
   * results were retained for an hour.
   */
  @Test
  void retiredSessionNeverAppliesSubmissionTwice() {
    Command large = new CommandBatch(Collections.nCopies(100_000, Command.reserveIds(ORDERS, 1)));
    for (long origin = 1; origin <= 8; origin++) {
      submit(origin, origin, 1, large);
    }

    var remembered = Map.copyOf(store.view().origins());
    assertThat(remembered.values().stream().mapToLong(OriginState::ids).sum()).isEqualTo(600_000);
    assertThat(submit(9, 1, 1, large)).isEqualTo(Outcome.OUT_OF_ORDER);
    store.close();
    store = stores.open(directory.resolve("store"));
    assertThat(store.view().origins()).isEqualTo(remembered);
  }

  /**
   * Regression test: a client with access to one subject outside any tenant could push the IDs of
   * all new subjects beyond 32 bits.
   */
  @Test
  void deletingSubjectWithHighIdsDoesNotRaiseOtherIdFloors() {
    apply(
        2,
        Command.replaceRetention(
            1,
            List.of(new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1)),
            false));
    apply(3, Command.reserveIds(ORDERS, 1_000_000));

    apply(HOUR, Command.applyRetention(List.of(ORDERS), List.of()));

    assertThat(store.reader().subject(ORDERS)).isNull();
    assertThat(apply(HOUR, append(message(ORDERS, "a"), message(INVOICES, "a"))))
        .isEqualTo(ids(1_000_001, 1));
  }

  @Test
  void replicasAgreeOnSessionReactivatedDuringExpiry() {
    // Regression test: a store kept outcomes in memory but lost them on disk, so a restarted
    // replica returned a different outcome for a retry.
    Command command = append(message(ORDERS, "x"));
    submit(1_000, 1, 1, command);
    submit(1_000, 1, 2, command);

    applyEntry(2_000 + HOUR, new Submission(2, 1, command), new Submission(1, 3, command));

    var before = Map.copyOf(store.view().origins());
    assertThat(before).containsOnlyKeys(1L, 2L);
    store.close();
    store = stores.open(directory.resolve("store"));
    assertThat(store.view().origins()).isEqualTo(before);
    assertThat(submit(2_000 + HOUR, 1, 2, command)).isEqualTo(ids(2));
  }

  @Test
  void timeNeverGoesBackwards() {
    apply(5_000, append(message(ORDERS, "a")));

    // Simulate a new leader whose clock is behind.
    Applied applied = applyEntry(3_000, unremembered(append(message(ORDERS, "b", 1))));

    assertThat(applied.changes().timeMillis()).isEqualTo(5_000);
    assertThat(MessageFrame.publishedAtMillis(applied.changes().messages().get(0).frame()))
        .isEqualTo(5_000);
    assertThat(applied.changes().messages().get(0).expiresAtMillis()).isEqualTo(6_000);
  }

  @Test
  void applyIsDeterministic() {
    apply(1_000, append(message(ORDERS, "a")));
    Entry entry =
        new Entry(
            1,
            store.appliedIndex() + 1,
            2_000,
            List.of(
                new Submission(5, 1, append(keyed("b", "k", 9), message(INVOICES, "c", 3))),
                unremembered(Command.reserveIds(ORDERS, 2))));

    Applied one = Applier.apply(store.view(), entry);
    Applied other = Applier.apply(store.view(), entry);

    assertThat(one).usingRecursiveComparison().isEqualTo(other);
    assertThatThrownBy(() -> one.changes().messages().clear())
        .isInstanceOf(UnsupportedOperationException.class);
    assertThatThrownBy(() -> one.changes().subjects().clear())
        .isInstanceOf(UnsupportedOperationException.class);
  }

  @Test
  void removesArchivedMessagesFromBacklogAndStoreAtLevel1() {
    startAtFirstLevel();
    apply(1, Command.openArchive(1));
    apply(2, append(message(ORDERS, "a"), message(INVOICES, "x"), message(ORDERS, "b", 60)));
    apply(3, Command.reserveIds(ORDERS, 2));
    apply(4, append(message(ORDERS, "c")));

    apply(5, Command.markArchived(2));

    assertThat(store.reader().read(ORDERS, 1, 1_000).stream().map(StoredMessage::id))
        .containsExactly(5L);
    assertThat(store.reader().message(INVOICES, 1)).isNull();
    assertThat(store.reader().evictedId(ORDERS)).isEqualTo(4);
    assertThat(store.reader().evictedId(INVOICES)).isEqualTo(1);
    assertThat(store.reader().isReserved(ORDERS, 4)).isTrue();
    assertThat(store.reader().backlog(-1, 100, 10_000))
        .extracting(BacklogRange::logIndex, BacklogRange::fromId, BacklogRange::toId)
        .containsExactly(tuple(3L, 5L, 5L));
    assertThat(store.reader().archive())
        .extracting(
            ArchiveState::archivedIndex, ArchiveState::backlogMessages, ArchiveState::backlogIds)
        .containsExactly(2L, 1L, 1L);
    assertThat(store.view().subject(ORDERS))
        .extracting(s -> s.archived().messages(), s -> s.stored().messages(), SubjectState::lastId)
        .containsExactly(2L, 1L, 5L);

    // A deposed leader repeats the same command, or an older command.
    assertThat(applyEntry(6, unremembered(Command.markArchived(2))).changes().archived()).isEmpty();
    assertThat(applyEntry(7, unremembered(Command.markArchived(1))).changes().archived()).isEmpty();
  }

  @Test
  void doesNotExpireUnarchivedMessagesLocallyAtLevel1() {
    startAtFirstLevel();
    apply(1, Command.openArchive(1));
    apply(2, append(message(ORDERS, "a", 1)));

    assertThat(store.reader().hasRemovable(HOUR)).isFalse();
    assertThat(applyEntry(HOUR, unremembered(Command.expire(10))).changes().expiredMessages())
        .isEmpty();
  }

  @Test
  void importedSubjectsContinueTheirIdSequence() {
    startAtFirstLevel();
    ArchivedSubject known =
        new ArchivedSubject(ORDERS, 120, 120, 17, 99, 15, 1_500, 1, 1, SubjectSettings.DEFAULT);
    ReservedRange skipped = new ReservedRange(ORDERS, 21, 120);
    Command adopt =
        Command.adoptSubjects(
            new Incarnation(2, 7), List.of(new AdoptedSubject(known, List.of(skipped), false)));

    apply(1, adopt);
    apply(2, adopt); // another leader repeats the command
    openArchiveAndRaiseLevel(3, 2);
    assertThat(apply(4, Command.reserveIds(ORDERS, 1))).isEqualTo(ids(121));
    Applied applied = applyEntry(5, unremembered(append(message(ORDERS, "a"))));

    byte[] frame = applied.changes().messages().get(0).frame();
    assertThat(MessageFrame.previousId(frame)).isEqualTo(17);
    assertThat(MessageFrame.checksum(frame))
        .isEqualTo(MessageFrame.checksum(99, 122, ByteString.copyFromUtf8("a")));
    assertThat(store.reader().reservedRange(ORDERS, 50))
        .isEqualTo(new ReservedRange(ORDERS, 21, 121));
    assertThat(store.reader().evictedId(ORDERS)).isEqualTo(120);
    assertThat(store.reader().archive().backlogIds()).isEqualTo(2);
  }

  /**
   * Regression test: one entry contained all reserved ranges of 500 subjects. It exceeded the
   * maximum entry size, so recovery never finished.
   */
  @Test
  void importsSubjectWithManyReservedRangesAcrossEntries() {
    startAtFirstLevel();
    ArchivedSubject known =
        new ArchivedSubject(ORDERS, 9, 9, 8, 99, 5, 1_500, 1, 1, SubjectSettings.DEFAULT);
    List<ReservedRange> runs =
        List.of(
            new ReservedRange(ORDERS, 2, 3),
            new ReservedRange(ORDERS, 6, 6),
            new ReservedRange(ORDERS, 9, 9));

    for (int time : List.of(1, 5)) { // a new leader repeats the import
      apply(time, adopt(new AdoptedSubject(known, runs.subList(0, 1), false)));
      assertThat(store.view().subject(ORDERS)).returns(0L, s -> s.head().reservedFrom());
      apply(time + 1, adopt(new AdoptedSubject(known, runs.subList(1, 2), true)));
      apply(time + 2, adopt(new AdoptedSubject(known, runs.subList(2, 3), true)));
    }

    assertThat(store.view().subject(ORDERS))
        .extracting(s -> s.kept().messages(), s -> s.head().reservedFrom())
        .containsExactly(5L, 9L);
    assertThat(store.reader().reservedRange(ORDERS, 3)).isEqualTo(runs.get(0));
    assertThat(store.reader().reservedRange(ORDERS, 6)).isEqualTo(runs.get(1));
  }

  private static Command adopt(AdoptedSubject subject) {
    return Command.adoptSubjects(new Incarnation(2, 7), List.of(subject));
  }

  @Test
  void cannotOpenArchiveAfterIdsWereAssignedAtLevel1() {
    startAtFirstLevel();
    apply(1, append(message(ORDERS, "a")));

    apply(2, Command.openArchive(1));
    apply(3, Command.adoptSubjects(new Incarnation(1, 7), List.of()));

    assertThat(store.reader().archive()).isEqualTo(ArchiveState.NONE);
  }

  /** Starts again with an empty log, which is at feature level 1. */
  private void startAtFirstLevel() {
    store.close();
    store = stores.open(directory.resolve("first-level"));
  }

  /** Follows the order in which a new cluster with an archive starts. */
  private void openArchiveAndRaiseLevel(long timeMillis, long incarnation) {
    apply(timeMillis, Command.openArchive(incarnation));
    apply(timeMillis, Command.raiseLevel(FeatureLevel.supported()));
  }

  private Outcome apply(long timeMillis, Command command) {
    return applyEntry(timeMillis, unremembered(command)).outcomes().get(0);
  }

  private List<Outcome> apply(long timeMillis, Command first, Command second) {
    return applyEntry(timeMillis, unremembered(first), unremembered(second)).outcomes();
  }

  private Outcome submit(long timeMillis, long origin, long sequence, Command command) {
    return applyEntry(timeMillis, new Submission(origin, sequence, command)).outcomes().get(0);
  }

  private Applied applyEntry(long timeMillis, Submission... submissions) {
    Applied applied =
        Applier.apply(
            store.view(), new Entry(1, store.appliedIndex() + 1, timeMillis, List.of(submissions)));
    store.write(applied.changes());
    return applied;
  }

  private static Submission unremembered(Command command) {
    return new Submission(Submission.NO_ORIGIN, 0, command);
  }

  private static AppendBatch append(NewMessage... messages) {
    return new AppendBatch(List.of(messages));
  }

  private static NewMessage message(Subject subject, String body) {
    return message(subject, body, 0);
  }

  private static NewMessage message(Subject subject, String body, int expirationSeconds) {
    return message(subject, body, expirationSeconds, Map.of(), null);
  }

  private static NewMessage keyed(String body, String key, int windowSeconds) {
    return message(ORDERS, body, 0, Map.of(), new Idempotency(key, windowSeconds));
  }

  private static NewMessage content(String body, Map<String, String> headers, int expiration) {
    return message(ORDERS, body, expiration, headers, null);
  }

  private static NewMessage on(Subject subject, NewMessage content) {
    return NewMessages.of(
        subject,
        content.body(),
        content.expirationSeconds(),
        content.headers(),
        new Idempotency("k", 60));
  }

  private static NewMessage message(
      Subject subject,
      String body,
      int expirationSeconds,
      Map<String, String> headers,
      @Nullable Idempotency idempotency) {
    return NewMessages.of(
        subject, ByteString.copyFromUtf8(body), expirationSeconds, headers, idempotency);
  }

  @Test
  void enforcesByteLimitApproximately() {
    apply(1, Command.createSubject(ORDERS, new SettingsChange(null, null, null, null, 1L << 20)));
    String body = "x".repeat(10_000);
    for (int i = 1; i <= 300; i++) {
      apply(1 + i, append(message(ORDERS, body)));
    }

    assertThat(keptBytes()).isBetween(1L << 20, (1L << 20) + 2 * Changes.SizeMark.BYTES);
    SubjectState state = known(ORDERS);
    assertThat(state.kept().messages()).isEqualTo(300 - state.firstId() + 1);

    // A lower limit applies immediately.
    apply(400, Command.updateSubject(ORDERS, new SettingsChange(null, null, null, null, 1L << 19)));
    assertThat(keptBytes()).isBetween(1L << 19, (1L << 19) + 2 * Changes.SizeMark.BYTES);

    while (store.reader().hasRemovable(500)) {
      apply(500, Command.expire(7));
    }
    state = known(ORDERS);
    assertThat(state.stored().messages()).isEqualTo(state.kept().messages());
    assertThat(store.view().lastSizeMark(ORDERS, 1, state.kept().publishedBytes() - (1L << 19)))
        .as("marks go with the messages")
        .isNull();
  }

  private long keptBytes() {
    return store.reader().read(ORDERS, 1, Integer.MAX_VALUE).stream()
        .mapToLong(m -> m.frame().length)
        .sum();
  }

  private SubjectState known(Subject subject) {
    return Objects.requireNonNull(store.view().subject(subject));
  }

  @Test
  void idsSkippedByRecoveryDoNotCountTowardsRetentionLimit() {
    startAtFirstLevel();
    SubjectSettings tenMessages = new SubjectSettings(0, 0, 10, 0, 0);
    ArchivedSubject archived =
        new ArchivedSubject(ORDERS, 1_020, 1_020, 20, 99, 20, 2_000, 11, 1, tenMessages);
    ReservedRange skipped = new ReservedRange(ORDERS, 21, 1_020);
    apply(
        1,
        Command.adoptSubjects(
            new Incarnation(2, 7), List.of(new AdoptedSubject(archived, List.of(skipped), false))));
    openArchiveAndRaiseLevel(2, 2);

    assertThat(apply(3, append(message(ORDERS, "a")))).isEqualTo(ids(1_021));

    assertThat(store.reader().firstId(ORDERS)).isEqualTo(12);
    assertThat(store.reader().settings(ORDERS)).isEqualTo(tenMessages);
    for (int i = 0; i < 9; i++) {
      apply(4 + i, append(message(ORDERS, "b")));
    }
    assertThat(store.reader().firstId(ORDERS)).isEqualTo(21);
    apply(20, append(message(ORDERS, "c")));
    assertThat(store.reader().firstId(ORDERS)).isEqualTo(1_022);
  }

  /** Regression test: IDs restarted at 1 in a subject that had not been archived yet. */
  @Test
  void newSubjectDoesNotReuseIdsAfterRecoveries() {
    startAtFirstLevel();
    long floor = 2 * LegacyFormat.SKIPPED_IDS;
    apply(1, Command.adoptSubjects(new Incarnation(3, 7), List.of()));
    openArchiveAndRaiseLevel(2, 3);

    assertThat(apply(3, append(message(ORDERS, "a")))).isEqualTo(ids(floor + 1));
    assertThat(apply(4, Command.reserveIds(INVOICES, 2))).isEqualTo(ids(floor + 2));

    assertThat(store.reader().subject(ORDERS))
        .extracting(
            SubjectState::firstId, state -> state.kept().messages(), SubjectState::isRemovalDue)
        .containsExactly(floor + 1, 1L, false);
    assertThat(store.reader().archive().backlogIds()).isEqualTo(3);
  }

  @Test
  void acceptsExpectedLastIdZeroForNewSubjectDespiteIdFloor() {
    startAtFirstLevel();
    long first = LegacyFormat.SKIPPED_IDS + 1;
    openArchiveAndRaiseLevel(1, 2);
    apply(2, Command.createSubject(ORDERS, new SettingsChange(null, null, null, null, null)));
    NewMessage message = NewMessages.of(ORDERS, ByteString.EMPTY, 0, Map.of(), null, 0, 0);

    assertThat(apply(3, append(message, message))).isEqualTo(ids(first, Outcome.unexpected(first)));
  }

  /**
   * Regression test: only nodes checked the limit, so in-flight reservations could exceed it many
   * times over.
   */
  @Test
  void capsReservationsAtNumberOfIdsThatRecoverySkips() {
    startAtFirstLevel();
    openArchiveAndRaiseLevel(1, 1);

    Outcome outcome =
        apply(2, new CommandBatch(Collections.nCopies(200, Command.reserveIds(ORDERS, 1_000_000))));

    assertThat(outcome.id(199)).isZero();
    assertThat(store.reader().head(ORDERS)).isEqualTo(ArchiveState.MAX_BACKLOG_IDS);
  }

  @Test
  void firstLeaderDeterminesLogId() {
    startAtFirstLevel();
    apply(1, Command.adoptSubjects(new Incarnation(2, 5), List.of()));
    apply(2, Command.adoptSubjects(new Incarnation(2, 6), List.of())); // from an outdated leader
    openArchiveAndRaiseLevel(3, 2);

    assertThat(store.view().archive().incarnation()).isEqualTo(new Incarnation(2, 5));
  }

  @Test
  void failedConditionLeavesTheIdempotencyKeyUnused() {
    NewMessage keyed = on(ORDERS, content("a", Map.of(), 0));
    var conditional = NewMessages.of(ORDERS, keyed.body(), 0, Map.of(), keyed.idempotency(), 1, 0);
    assertThat(apply(1, append(conditional))).isEqualTo(ids(Outcome.unexpected(0)));
    apply(2, append(NewMessages.of(ORDERS, ByteString.EMPTY, 0, Map.of(), null)));

    assertThat(apply(3, append(conditional))).isEqualTo(ids(2));
  }

  @Test
  void retryMayCarryAnotherTraceContext() {
    apply(1, append(on(ORDERS, content("a", Map.of("traceparent", "1"), 0))));

    assertThat(apply(2, append(on(ORDERS, content("a", Map.of("traceparent", "2"), 0)))))
        .isEqualTo(ids(1));
  }

  private static Outcome ids(long... ids) {
    return new Outcome(ids, new int[0]);
  }

  private static Changes changesWith(Map<Subject, SubjectState> subjects) {
    return new Changes(
        1,
        1,
        1,
        FeatureLevel.supported(),
        subjects,
        new ArrayList<>(),
        List.of(),
        Map.of(),
        List.of(),
        List.of(),
        List.of(),
        List.of(),
        ArchiveState.NONE,
        List.of(),
        List.of(),
        Changes.Kept.NONE,
        Changes.Tier.NONE,
        null,
        GroupChanges.NONE,
        null);
  }
}

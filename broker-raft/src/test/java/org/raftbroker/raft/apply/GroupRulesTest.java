package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.RandomCommands;
import org.raftbroker.raft.apply.GroupModel.SubjectModel;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** Applies group commands to a real store, after an encoding round trip. */
final class GroupRulesTest {
  private static final List<Subject> SUBJECTS =
      List.of(new Subject("orders.a"), new Subject("orders.a.b"));
  private static final Subject ORDERS = SUBJECTS.get(0);
  private static final long NOW_MILLIS = 1_000;
  private static final int HISTORIES = Integer.getInteger("tests.histories", 30);

  @TempDir Path directory;
  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private @Nullable RocksShardStore opened;
  private long identity;
  private int level = FeatureLevel.supported();

  @AfterEach
  void close() {
    store().close();
    stores.close();
  }

  @Test
  void randomHistoriesMatchReferenceModel() {
    checkRandomHistories(HISTORIES);
  }

  @ParameterizedTest
  @MethodSource("earlierLevels")
  void earlierLevelMatchesReferenceModel(int earlierLevel) {
    level = earlierLevel;

    checkRandomHistories(1 + HISTORIES / 4);
  }

  static IntStream earlierLevels() {
    return IntStream.range(FeatureLevel.FIRST, FeatureLevel.supported());
  }

  private void checkRandomHistories(int seeds) {
    RandomCommands.forEachSeed(
        seeds,
        random -> {
          boolean ordered = random.nextInt(1 << 20) % 2 == 0;
          GroupModel model = new GroupModel(ordered, ordered && random.nextBoolean(), level);
          // Publish to every subject first. Otherwise, a subject's first ID would come after its
          // reserved IDs.
          SUBJECTS.forEach(subject ->
              apply(
                  new AppendBatch(
                      List.of(NewMessages.of(subject, ByteString.EMPTY, 0, Map.of(), null)))));
          SUBJECTS.forEach(subject -> model.subject(subject).head = store().reader().head(subject));
          Group group =
              group(
                  LogGroupSettings.newBuilder()
                      .setUnordered(!ordered)
                      .setStopOnDeadLetter(model.stops));
          apply(new ReplaceGroup("g", Group.revisionOf(store().reader().group("g")), group));
          for (int entry = 0; entry < 60; entry++) {
            group = applyRandomEntry(random, model, group);
            compare(model);
          }
        });
  }

  private Group applyRandomEntry(Random random, GroupModel model, Group before) {
    Group group = before;
    List<Command> commands = new ArrayList<>();
    List<Outcome> expected = new ArrayList<>();
    for (int i = random.nextInt(3); i >= 0; i--) {
      if (random.nextInt(40) == 0) {
        Group sought = group.withSeek(0, ++identity);
        commands.add(new ReplaceGroup("g", group.revision(), sought));
        commands.add(new AdvanceGroup("g", group.epoch(), List.of(Step.ack(ORDERS, 1, 1))));
        expected.addAll(List.of(ids(1), ids(0)));
        model.seekAll();
        group = sought;
      }
      SubjectModel orders = model.subject(ORDERS);
      if (random.nextInt(8) == 0 && orders.passedId <= orders.head) {
        long delayMillis = 1 + random.nextLong(1_000);
        commands.add(new AppendBatch(List.of(delayed(0), delayed(delayMillis))));
        long dueId = ++orders.head;
        expected.add(ids(dueId, model.publishDelayed(ORDERS, NOW_MILLIS + delayMillis)));
      }
      List<Step> steps = new ArrayList<>();
      long[] results = new long[1 + random.nextInt(4)];
      for (int s = 0; s < results.length; s++) {
        steps.add(randomStep(random, model));
        results[s] = model.apply(steps.get(s));
      }
      commands.add(new AdvanceGroup("g", group.epoch(), steps));
      expected.add(ids(results));
    }
    assertThat(apply(commands.toArray(Command[]::new))).as("%s", commands).isEqualTo(expected);
    return group;
  }

  /** Returns a random cursor update that is either valid or only slightly invalid. */
  private static Step randomStep(Random random, GroupModel model) {
    Subject subject = SUBJECTS.get(random.nextInt(SUBJECTS.size()));
    SubjectModel known = model.subject(subject);
    long first =
        (random.nextInt(4) == 0 ? known.settled : known.settledOrDeferred()).nextClearBit(1);
    long id =
        Math.max(
            1,
            first
                + switch (random.nextInt(12)) {
                  case 0, 1, 2 -> random.nextInt(6) - 2;
                  case 3 -> 1022 + random.nextInt(6);
                  default -> 0;
                });
    int attempt =
        Math.max(
            1,
            known.failures.getOrDefault(id, 0)
                + 1
                + (random.nextInt(5) == 0 ? random.nextInt(3) - 1 : 0));
    return switch (random.nextInt(model.supportsTimers ? 21 : 16)) {
      case 0, 1, 2, 3 ->
          Step.retry(subject, id, attempt, random.nextInt(1_000), "reason " + random.nextInt(9));
      case 4 -> Step.release(subject, id, attempt, random.nextInt(1_000));
      case 5, 6 ->
          Step.deadLetter(
              LogDeadLetter.newBuilder()
                  .setSubject(subject.name())
                  .setId(id)
                  .setAttempts(attempt)
                  .build());
      case 7 -> Step.skip(subject, id, id + random.nextInt(4));
      case 8 -> Step.of(Step.Kind.SEEK, subject, Math.max(1, id % 1_000 - random.nextInt(3)));
      case 9, 10 ->
          Step.of(
              random.nextBoolean() ? Step.Kind.DROP : Step.Kind.RESEND,
              subject,
              Math.max(1, first - 1 - random.nextInt(2)));
      case 16, 17, 18, 19 -> Step.defer(subject, id, random.nextInt(2_000));
      // A leader never resumes a message that it has settled.
      case 20 -> Step.resume(subject, Math.max(first, known.timers.nextSetBit((int) id)), attempt);
      default -> Step.ack(subject, id, attempt);
    };
  }

  private void compare(GroupModel model) {
    Group group = Objects.requireNonNull(store().reader().group("g"));
    for (Subject subject : SUBJECTS) {
      SubjectModel expected = model.subject(subject);
      Cursor cursor = store().reader().cursor(group, subject);
      long end = expected.passedId + 1_100;
      List<Cursor.Open> timers = new ArrayList<>();
      assertThat(cursor.isStopped()).isEqualTo(expected.stoppedBy != 0);
      assertThat(cursor.unsettled(1, end))
          .isEqualTo(end - expected.settledOrDeferred().cardinality());
      // Only the leader limits how many timers are resumed.
      assertThat(cursor.open(1).filter(open -> !expected.resumed.get((int) open.id())))
          .hasSizeLessThanOrEqualTo(model.ordered ? 1 : Cursor.MAX_OPEN);
      for (long id = 1; id <= end; id++) {
        Cursor.Open open =
            expected.settled.get((int) id)
                ? null
                : new Cursor.Open(
                    id,
                    expected.failures.getOrDefault(id, 0),
                    0,
                    expected.dueMillis.getOrDefault(id, 0L),
                    0);
        if (id <= expected.settled.length() + 8 || expected.reasons.containsKey(id)) {
          String reason = open == null ? "" : expected.reasons.getOrDefault(id, "");
          boolean mayBeStale = reason.isEmpty() && level == FeatureLevel.ISOLATION;
          if (!mayBeStale && !store().reader().lastFailure(group, subject, id).equals(reason)) {
            assertThat(store().reader().lastFailure(group, subject, id))
                .as("%s#%s", subject, id)
                .isEqualTo(reason);
          }
        }
        if (expected.timers.get((int) id)) {
          timers.add(Objects.requireNonNull(open));
          assertThat(cursor.unsettled(id)).isNull();
        } else if (!Objects.equals(cursor.unsettled(id), open)) {
          assertThat(cursor.unsettled(id)).as("%s#%s", subject, id).isEqualTo(open);
        }
      }
      compareTimers(group, subject, cursor.timers(), timers);
    }
    assertThat(
            store().reader().deadLetters(group, "", 0, 1_000).stream()
                .collect(
                    Collectors.toMap(
                        letter -> letter.getSubject() + "#" + letter.getId(),
                        LogDeadLetter::getAttempts)))
        .isEqualTo(model.attemptsByLetter);
    assertThat(group.progress().deadLetters()).isEqualTo(model.attemptsByLetter.size());
  }

  private void compareTimers(Group group, Subject subject, Timers summary, List<Cursor.Open> byId) {
    List<Cursor.Open> byDueTime =
        byId.stream().sorted(Comparator.comparingLong(Cursor.Open::dueMillis)).toList();
    for (Timers.Order order : Timers.Order.values()) {
      assertThat(store().reader().timers(group, subject, order, Cursor.Open.untried(0), 1_000))
          .isEqualTo(order == Timers.Order.BY_ID ? byId : byDueTime);
    }
    assertThat(summary.count()).isEqualTo(byId.size());
    assertThat(summary.failed())
        .isEqualTo(byId.stream().filter(timer -> timer.failures() > 0).count());
    if (!byId.isEmpty()) {
      assertThat(summary.firstId()).isEqualTo(byId.get(0).id());
      assertThat(summary.nextId()).isEqualTo(byDueTime.get(0).id());
      assertThat(summary.nextDueMillis()).isEqualTo(byDueTime.get(0).dueMillis());
    }
  }

  private static NewMessage delayed(long delayMillis) {
    return NewMessages.of(
        ORDERS, ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, delayMillis);
  }

  /**
   * Regression test: deleting the timers' failure reasons cancelled the deletion of lower IDs'
   * reasons. Level 3 must keep that behaviour.
   */
  @ParameterizedTest
  @CsvSource({"3, open", "4, ''"})
  void seekDeletesFailureReasonsBelowFirstTimerFromLevel4(int atLevel, String remaining) {
    level = atLevel;
    Group group = group(LogGroupSettings.newBuilder().setUnordered(true));
    List<Step> failures =
        List.of(
            Step.retry(ORDERS, 1, 1, 0, "open"),
            Step.retry(ORDERS, 2, 1, 0, "deferred"),
            Step.defer(ORDERS, 2, 9_000));
    apply(new ReplaceGroup("g", 0, group), new AdvanceGroup("g", group.epoch(), failures));

    apply(new AdvanceGroup("g", group.epoch(), List.of(Step.of(Step.Kind.SEEK, ORDERS, 3))));

    assertThat(store().reader().lastFailure(group, ORDERS, 1)).isEqualTo(remaining);
    assertThat(store().reader().lastFailure(group, ORDERS, 2)).isEmpty();
  }

  @Test
  void groupChangeRequiresCurrentRevisionAndIsIdempotent() {
    Group first = group(LogGroupSettings.newBuilder());
    Group rival = group(LogGroupSettings.newBuilder());

    assertThat(
            apply(
                new ReplaceGroup("g", 0, first),
                new ReplaceGroup("g", 0, rival),
                new ReplaceGroup("g", 0, first),
                new ReplaceGroup("g", rival.revision(), null)))
        .containsExactly(ids(1), ids(0), ids(1), ids(0));
    assertThat(store().reader().groups("", 9)).containsExactly(first);
  }

  /**
   * Regression test: a cursor contained all failure reasons, so each step read and wrote up to 270
   * KB, and nodes ran out of heap.
   */
  @Test
  void cursorSizeIsIndependentOfFailureReasonLength() {
    Group group = group(LogGroupSettings.newBuilder().setUnordered(true));
    String reason = "x".repeat(256);
    List<Step> failures =
        LongStream.rangeClosed(1, Cursor.MAX_OPEN)
            .mapToObj(id -> Step.retry(ORDERS, id, 1, 1_800_000_000_000L + 100 * id, reason))
            .toList();

    apply(new ReplaceGroup("g", 0, group), new AdvanceGroup("g", group.epoch(), failures));

    Cursor cursor = store().reader().cursor(group, ORDERS);
    assertThat(cursor.encode().length).isLessThan(7_000);
    assertThat(cursor.openBytes()).isLessThan(33_000);
    assertThat(store().reader().lastFailure(group, ORDERS, Cursor.MAX_OPEN)).isEqualTo(reason);

    apply(new ReplaceGroup("g", group.revision(), group.withSeek(0, ++identity)));

    assertThat(store().reader().lastFailure(group, ORDERS, Cursor.MAX_OPEN)).isEmpty();
  }

  @Test
  void deletionAlsoRemovesRowsWrittenInSameEntry() {
    Group group = group(LogGroupSettings.newBuilder());

    apply(
        new ReplaceGroup("g", 0, group),
        new AdvanceGroup(
            "g",
            group.epoch(),
            List.of(
                Step.deadLetter(
                    LogDeadLetter.newBuilder()
                        .setSubject(ORDERS.name())
                        .setId(1)
                        .setAttempts(1)
                        .build()))),
        new ReplaceGroup("g", group.revision(), null));

    assertThat(store().reader().groups("", 9)).isEmpty();
    assertThat(store().reader().cursor(group, ORDERS).isStarted()).isFalse();
    assertThat(store().reader().deadLetter(group, ORDERS, 1)).isNull();
  }

  @Test
  void groupThatReplacesAnotherDeletesItsRows() {
    Group old = group(LogGroupSettings.newBuilder());
    var letter = LogDeadLetter.newBuilder().setSubject(ORDERS.name()).setId(1).setAttempts(1);
    apply(
        new ReplaceGroup("g", 0, old),
        new AdvanceGroup("g", old.epoch(), List.of(Step.deadLetter(letter.build()))));

    apply(new ReplaceGroup("g", old.revision(), group(LogGroupSettings.newBuilder())));

    assertThat(store().reader().cursor(old, ORDERS).isStarted()).isFalse();
    assertThat(store().reader().deadLetter(old, ORDERS, 1)).isNull();
  }

  @Test
  void scanSkipsSubjectsThatShareOnlyThePrefixOfAPattern() {
    Subject paid = new Subject("bills.1.paid");
    Subject sent = new Subject("bills.1.sent");
    apply(new AppendBatch(List.of(expecting(paid, 0, "a"), expecting(sent, 0, "b"))));
    Group group = group(LogGroupSettings.newBuilder().addSubjects("bills.*.paid"));

    apply(new ReplaceGroup("g", 0, group));

    assertThat(store().reader().pending(group, paid)).isNotNull();
    assertThat(store().reader().pending(group, sent)).isNull();
  }

  @Test
  void conditionalPublishIsEvaluatedAtomicallyWithinItsBatch() {
    Subject unknown = SUBJECTS.get(1);

    List<Outcome> outcomes =
        apply(
            new AppendBatch(
                List.of(
                    expecting(ORDERS, 0, "a"),
                    expecting(ORDERS, 0, "b"),
                    expecting(ORDERS, 1, "b"),
                    expecting(ORDERS, 0, "a"),
                    expecting(unknown, 7, "c"))));

    assertThat(outcomes)
        .containsExactly(ids(1, Outcome.unexpected(1), 2, 1, Outcome.unexpected(0)));
    assertThat(store().reader().subject(unknown)).isNull();
  }

  private static NewMessage expecting(Subject subject, long lastId, String key) {
    return NewMessages.of(
        subject, ByteString.EMPTY, 0, Map.of(), new NewMessage.Idempotency(key, 60), lastId, 0);
  }

  private Group group(LogGroupSettings.Builder settings) {
    long id = ++identity;
    return new Group(
        "g", settings.addSubjects("orders.>").build(), id, id, id, 1, 0, Progress.NONE);
  }

  private List<Outcome> apply(Command... commands) {
    byte[] encoded =
        CommandCodec.encodeEntry(
            NOW_MILLIS,
            Stream.of(commands)
                .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
                .toList());
    Applied applied =
        Applier.apply(
            store().view(),
            CommandCodec.decodeEntry(1, store().appliedIndex() + 1, ByteBuffer.wrap(encoded)));
    store().write(applied.changes());
    return applied.outcomes();
  }

  private RocksShardStore store() {
    if (opened == null) {
      opened = stores.open(directory.resolve("store"));
      apply(Command.raiseLevel(level));
    }
    return opened;
  }

  private static Outcome ids(long... ids) {
    return new Outcome(ids, new int[0]);
  }
}

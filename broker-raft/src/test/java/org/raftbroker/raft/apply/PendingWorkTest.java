package org.raftbroker.raft.apply;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.RandomCommands;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupReader;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** Tests the pending-work index, group counters and retention policies against a real store. */
final class PendingWorkTest {
  private static final List<Subject> SUBJECTS =
      Stream.of("jobs.a", "jobs.b", "jobs.c.d", "other").map(Subject::new).toList();
  private static final Subject JOB = SUBJECTS.get(0);
  private static final int HISTORIES = Integer.getInteger("tests.histories", 20);
  private static final SubjectPattern JOBS = SubjectPattern.of("jobs.>");
  private static final RetentionPolicy CLEANS_UP =
      new RetentionPolicy(JOBS, SubjectSettings.DEFAULT, true, 5);

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private RocksShardStore store;
  private ShardReader reader;
  private final Map<Subject, Long> lastIds = new HashMap<>();
  private long nowMillis = 1_000;
  private long identity;

  PendingWorkTest(@TempDir Path directory) {
    store = stores.open(directory);
    reader = store.reader();
    apply(Command.raiseLevel(FeatureLevel.supported()));
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @Test
  void indexAndCountersStayConsistentAfterEveryCommand() {
    apply(Command.replaceRetention(1, List.of(CLEANS_UP), false));
    RandomCommands.forEachSeed(
        HISTORIES,
        random -> {
          for (int entry = 0; entry < 300; entry++) {
            nowMillis += random.nextInt(random.nextInt(20) == 0 ? 9_000 : 50);
            apply(
                Stream.generate(() -> randomCommand(random))
                    .limit(1 + random.nextInt(3))
                    .toArray(Command[]::new));
            reader.groups("", 9).forEach(this::checkIndex);
          }
        });
    assertThat(reader.retention().floor(JOB)).as("some subject was forgotten").isPositive();
  }

  @Test
  void removesOnlyMessagesSettledByAllGroups() {
    apply(Command.replaceRetention(1, List.of(CLEANS_UP), false));
    RandomCommands.forEachSeed(
        HISTORIES,
        random -> {
          for (int entry = 0; entry < 200; entry++) {
            nowMillis += random.nextInt(50);
            apply(randomCommand(random));
            Map<Subject, List<StoredMessage>> before =
                SUBJECTS.stream()
                    .collect(
                        Collectors.toMap(
                            subject -> subject, subject -> reader.read(subject, 1, 1 << 20)));
            Set<String> wanted = new HashSet<>();
            before.values().stream()
                .flatMap(List::stream)
                .filter(this::isWanted)
                .forEach(message -> wanted.add(message.subject() + "#" + message.id()));

            apply(Command.applyRetention(SUBJECTS, List.of()));

            SUBJECTS.forEach(subject ->
                reader
                    .read(subject, 1, 1 << 20)
                    .forEach(message -> wanted.remove(subject + "#" + message.id())));
            assertThat(wanted).as("unsettled messages that were removed").isEmpty();
          }
        });
  }

  private boolean isWanted(StoredMessage message) {
    List<Group> groups = reader.groupsOf(message.subject());
    return groups.isEmpty()
        || groups.stream()
            .anyMatch(group ->
                MessageFrame.publishedAtMillis(message.frame()) >= group.startMillis()
                    && reader.cursor(group, message.subject()).unsettled(message.id()) != null);
  }

  @Test
  void deletesFullySettledSubjectWithoutReusingItsIds() {
    Group group = group("g", false, 0);
    apply(Command.replaceRetention(1, List.of(CLEANS_UP), false), new ReplaceGroup("g", 0, group));
    apply(publish(JOB, 60), Command.reserveIds(JOB, 2));
    apply(new AdvanceGroup("g", group.epoch(), List.of(Step.ack(JOB, 1, 1))));
    apply(Command.applyRetention(SUBJECTS, List.of()));
    assertThat(reader.stored(JOB, 1, 99)).isEmpty();

    nowMillis += 5_000;
    apply(Command.applyRetention(SUBJECTS, List.of()));

    assertThat(reader.subjects("", "", 9)).isEmpty();
    assertThat(store.subjects()).isZero();
    assertThat(reader.cursor(group, JOB).isEmpty()).isTrue();
    nowMillis += 60_000;
    apply(Command.replaceRetention(2, List.of(), false), Command.expire(9));
    assertThat(apply(publish(JOB, 0)).get(0).id(0)).as("also without the policy").isEqualTo(4);
    assertThat(apply(publish(new Subject("other"), 0)).get(0).id(0)).isEqualTo(1);
  }

  /**
   * Regression test: the ID reserved for a resend was counted as a removed message, and caused a
   * group created later to retain older messages.
   */
  @Test
  void resendDoesNotAffectOtherGroups() {
    Group first = group("g", false, 0);
    apply(
        Command.replaceRetention(1, List.of(CLEANS_UP), false),
        new ReplaceGroup("g", 0, first),
        publish(JOB, 0));
    nowMillis++;
    apply(new ReplaceGroup("late", 0, group("late", false, nowMillis)), Command.reserveIds(JOB, 9));
    var letter = LogDeadLetter.newBuilder().setSubject(JOB.name()).setId(1).setAttempts(1).build();

    for (Step step :
        List.of(
            Step.deadLetter(letter),
            Step.resend(JOB, 1, 0),
            Step.skip(JOB, 2, 10),
            Step.ack(JOB, 11, 1))) {
      apply(new AdvanceGroup("g", first.epoch(), List.of(step)));
    }
    apply(Command.applyRetention(SUBJECTS, List.of()));

    assertThat(reader.groups("", 1).get(0).progress()).isEqualTo(new Progress(0, 2, 0, 0, 0, null));
    assertThat(reader.stored(JOB, 1, 99)).isEmpty();
  }

  @Test
  void resentDeadLetterPreventsDeletionOfIdleArchivedSubject() {
    Group group = group("g", false, 0);
    apply(Command.adoptSubjects(new Incarnation(1, 7), List.of()));
    apply(Command.openArchive(1));
    apply(
        Command.replaceRetention(1, List.of(CLEANS_UP), false),
        new ReplaceGroup("g", 0, group),
        publish(JOB, 0));
    var letter = LogDeadLetter.newBuilder().setSubject(JOB.name()).setId(1).setAttempts(1).build();
    apply(new AdvanceGroup("g", group.epoch(), List.of(Step.deadLetter(letter))));
    apply(Command.markArchived(store.appliedIndex()));
    apply(Command.evict(JOB, 1, 1, EvictedRange.of(reader.stored(JOB, 1, 99))));
    apply(Command.applyRetention(SUBJECTS, List.of()));
    apply(new AdvanceGroup("g", group.epoch(), List.of(Step.resend(JOB, 1, 0))));

    nowMillis += 60_000;
    apply(Command.applyRetention(SUBJECTS, List.of()));

    assertThat(reader.resent(group, JOB, 2, 2)).isNotNull();
  }

  @Test
  void policyLimitAppliesUnlessSubjectOverridesIt() {
    Subject own = SUBJECTS.get(1);
    apply(Command.createSubject(own, new SettingsChange(null, null, 3L, null, null)));
    IntStream.range(0, 5).forEach(i -> apply(publish(JOB, 0), publish(own, 0)));

    apply(
        Command.replaceRetention(
            1,
            List.of(new RetentionPolicy(JOBS, new SubjectSettings(0, 0, 2, 60, 0), false, 0)),
            false));
    apply(Command.applyRetention(SUBJECTS, List.of()));
    assertThat(List.of(reader.firstId(JOB), reader.firstId(own))).containsExactly(4L, 3L);
    apply(publish(JOB, 0));

    assertThat(reader.read(JOB, 1, 999))
        .map(StoredMessage::expiresAtMillis)
        .containsExactly(0L, 0L);
    assertThat(reader.aging(0, 9)).anyMatch(aging -> aging.subject().equals(JOB));
  }

  @Test
  void policyMaxAgeSetsExpirationTimeAtLevel1(@TempDir Path directory) {
    store.close();
    store = stores.open(directory);
    reader = store.reader();
    var policy = new RetentionPolicy(JOBS, new SubjectSettings(0, 0, 0, 60, 0), false, 0);
    apply(publish(JOB, 0));

    apply(Command.replaceRetention(1, List.of(policy), false));
    apply(publish(JOB, 0));

    assertThat(reader.read(JOB, 1, 999))
        .map(StoredMessage::expiresAtMillis)
        .containsExactly(0L, nowMillis + 60_000);
  }

  @Test
  void newGroupIndexesOldWorkIncrementallyAndNewMessagesImmediately() {
    int count = 2 * PendingWork.SEARCHED_SUBJECTS + 1;
    apply(
        IntStream.range(0, count)
            .mapToObj(i -> publish(new Subject("jobs." + i), 0))
            .toArray(Command[]::new));
    Group group = group("g", false, 0);
    Subject last = new Subject("jobs.999");

    apply(new ReplaceGroup("g", 0, group));
    apply(publish(last, 0));
    assertThat(reader.pending(group, last)).isNotNull();
    assertThat(reader.searchingGroups()).hasSize(1);
    apply(Command.expire(1));
    apply(Command.expire(1));

    assertThat(reader.groups("", 1).get(0).progress())
        .isEqualTo(new Progress(count + 1, 0, 0, 0, 0, null));
  }

  private void checkIndex(Group group) {
    long backlog = 0;
    long stopped = 0;
    List<Pending> entries = new ArrayList<>();
    for (Subject subject : SUBJECTS.stream().filter(group::covers).toList()) {
      SubjectState state = reader.subject(subject);
      Cursor cursor = reader.cursor(group, subject);
      boolean hasNothing =
          state == null
              || (cursor.isEmpty()
                  && reader.read(subject, 1, 1 << 20).stream()
                      .allMatch(message ->
                          MessageFrame.publishedAtMillis(message.frame()) < group.startMillis())
                  && reader.pending(group, subject) == null);
      long own = state == null || hasNothing ? 0 : state.backlog(cursor);
      Pending pending = reader.pending(group, subject);
      assertThat(pending != null).as("%s is pending in %s", subject, group).isEqualTo(own > 0);
      if (pending != null) {
        entries.add(pending);
        assertThat(pending.dueMillis() == Pending.NEVER).isEqualTo(cursor.isStopped());
      }
      backlog += own;
      stopped += cursor.isStopped() ? 1 : 0;
    }
    assertThat(reader.pending(Pending.start(group.epoch(), 0), 9))
        .isEqualTo(entries.stream().sorted().toList());
    assertThat(group.progress().backlog()).isEqualTo(backlog);
    assertThat(group.progress().stoppedSubjects()).isEqualTo(stopped);
  }

  /** Regression test: a purge kept an object for each failed message of each group. */
  @Test
  void purgeUsesRangeDeleteForManyFailureReasons() {
    Group group = group("g", true, 0);
    apply(new ReplaceGroup("g", 0, group));
    apply(Stream.generate(() -> publish(JOB, 0)).limit(100).toArray(Command[]::new));
    List<Step> failures =
        IntStream.rangeClosed(1, 100).mapToObj(id -> Step.retry(JOB, id, 1, 0, "failed")).toList();
    apply(new AdvanceGroup("g", group.epoch(), failures.subList(0, 50)));
    List<Submission> submissions =
        List.of(
            new Submission(
                Submission.NO_ORIGIN,
                0,
                new AdvanceGroup("g", group.epoch(), failures.subList(50, 100))),
            new Submission(Submission.NO_ORIGIN, 0, Command.purgeSubject(JOB, 98)));

    Applied applied =
        Applier.apply(store.view(), new Entry(1, store.appliedIndex() + 1, nowMillis, submissions));
    store.write(applied.changes());

    assertThat(applied.changes().groups().reasons()).hasSize(2);
    assertThat(reader.failures(group, "", 0, 100))
        .map(GroupReader.Failure::id)
        .containsExactly(99L, 100L);
  }

  /**
   * Regression test: each delayed message kept a cursor of 32 KiB until its entry was applied, so
   * one batch exhausted the heap of every replica.
   */
  @Test
  void timerChangesRetainABoundedNumberOfLargeCursors() {
    apply(new ReplaceGroup("g", 0, group("g", true, 0)));
    List<Subject> subjects =
        IntStream.range(0, 300).mapToObj(i -> new Subject("jobs." + i)).toList();
    subjects.forEach(subject -> apply(publish(subject, 0), Command.reserveIds(subject, 1_000)));

    assertThat(preview(subjects.stream().map(subject -> reminders(subject, 1, 9))).cursors())
        .hasSizeBetween(100, 150);

    subjects.forEach(subject -> apply(reminders(subject, 1, 9)));
    assertThat(preview(subjects.stream().map(Command::deleteSubject)).cursors())
        .hasSizeBetween(100, 150);

    apply(Command.replaceRetention(1, List.of(CLEANS_UP), false));
    apply(
        subjects.stream()
            .map(subject -> Command.purgeSubject(subject, 1_002))
            .toArray(Command[]::new));
    nowMillis += 9_000;
    apply(Command.expire(10_000));
    apply(Command.applyRetention(subjects, List.of()));
    assertThat(reader.subjects("", "", 1)).isEmpty();
    checkIndex(requireNonNull(reader.group("g")));
  }

  /** Regression test: removing a new timer reread all stored timers that the entry had removed. */
  @Test
  @Timeout(5)
  void removesTimersInLinearTime() {
    Group group = group("g", true, 0);
    apply(new ReplaceGroup("g", 0, group), reminders(JOB, 2_000, 600_000));

    apply(reminders(JOB, 2_001, 60_000), Command.purgeSubject(JOB, 4_000));

    assertThat(reader.cursor(group, JOB).timers())
        .isEqualTo(new Timers(1, 0, 4_001, 4_001, nowMillis + 60_000, 4_001));
  }

  private static Command reminders(Subject subject, int count, long delayMillis) {
    return new AppendBatch(
        Collections.nCopies(
            count,
            NewMessages.of(
                subject, ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, delayMillis)));
  }

  /** Returns the group changes of an entry without writing them. */
  private GroupChanges preview(Stream<Command> commands) {
    List<Submission> submissions =
        commands.map(command -> new Submission(Submission.NO_ORIGIN, 0, command)).toList();
    return Applier.apply(
            store.view(), new Entry(1, store.appliedIndex() + 1, nowMillis, submissions))
        .changes()
        .groups();
  }

  private Command randomCommand(Random random) {
    Subject subject = SUBJECTS.get(random.nextInt(SUBJECTS.size()));
    String name = "g" + random.nextInt(2);
    Group group = reader.group(name);
    int kind = random.nextInt(40);
    if (group == null) {
      return new ReplaceGroup(
          name,
          0,
          group(
              name,
              random.nextBoolean(),
              random.nextBoolean() ? 0 : nowMillis - random.nextInt(200)));
    }
    return switch (kind) {
      case 0 ->
          new ReplaceGroup(
              name,
              group.revision(),
              random.nextBoolean()
                  ? null
                  : group.withSeek(
                      random.nextBoolean() ? 0 : nowMillis - random.nextInt(200), ++identity));
      case 1 -> Command.purgeSubject(subject, reader.firstId(subject) + random.nextInt(3));
      case 2 ->
          random.nextBoolean() ? Command.deleteSubject(subject) : Command.reserveIds(subject, 2);
      case 3, 4 -> Command.expire(3);
      case 5, 6, 7, 8, 9, 10 -> Command.applyRetention(SUBJECTS, List.of());
      case 11, 12, 13, 14, 15, 16 -> publish(subject, random.nextInt(5) == 0 ? 1 : 0);
      default ->
          new AdvanceGroup(
              name,
              group.epoch(),
              group.covers(subject) ? randomSteps(random, group, subject) : List.of());
    };
  }

  /** Returns steps that a leader or an administrator could propose. */
  private List<Step> randomSteps(Random random, Group group, Subject subject) {
    Cursor cursor = reader.cursor(group, subject);
    long id = cursor.firstId();
    int attempt = requireNonNull(cursor.unsettled(id)).failures() + 1;
    int kind = random.nextInt(16);
    if (kind == 0 && reader.head(subject) > 0) {
      return List.of(
          Step.of(
              Step.Kind.SEEK, subject, Math.max(1, reader.head(subject) + 1 - random.nextInt(3))));
    }
    if (kind < 4) {
      return reader.deadLetters(group, "", 0, 1).stream()
          .map(letter ->
              Step.of(
                  random.nextBoolean() ? Step.Kind.DROP : Step.Kind.RESEND,
                  new Subject(letter.getSubject()),
                  letter.getId()))
          .toList();
    }
    if (reader.pending(group, subject) == null) {
      return List.of();
    }
    if (cursor.isRemoved(id, reader.firstId(subject))) {
      return List.of(Step.skip(subject, id, reader.firstId(subject) - 1));
    }
    return List.of(
        switch (kind) {
          case 4 -> Step.retry(subject, id, attempt, nowMillis + 99, "failed");
          case 5 -> Step.suspect(subject, id, attempt, id, nowMillis, "died");
          case 6 -> Step.schedule(subject, reader.head(subject), nowMillis + 99);
          case 7 ->
              Step.deadLetter(
                  LogDeadLetter.newBuilder()
                      .setSubject(subject.name())
                      .setId(id)
                      .setAttempts(attempt)
                      .build());
          default -> Step.ack(subject, id, attempt);
        });
  }

  private Group group(String name, boolean unordered, long startMillis) {
    long id = ++identity;
    var settings =
        LogGroupSettings.newBuilder()
            .addSubjects(name.endsWith("1") ? ">" : "jobs.>")
            .setUnordered(unordered)
            .setStopOnDeadLetter(!unordered && id % 2 == 0);
    return new Group(name, settings.build(), id, id, id, 1, startMillis, Progress.NONE);
  }

  private static AppendBatch publish(Subject subject, int expirationSeconds) {
    return new AppendBatch(
        List.of(NewMessages.of(subject, ByteString.EMPTY, expirationSeconds, Map.of(), null)));
  }

  private List<Outcome> apply(Command... commands) {
    List<Submission> submissions =
        Stream.of(commands)
            .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
            .toList();
    Applied applied =
        Applier.apply(store.view(), new Entry(1, store.appliedIndex() + 1, nowMillis, submissions));
    store.write(applied.changes());
    for (StoredMessage message : applied.changes().messages()) {
      assertThat(message.id())
          .as("a new id of %s", message.subject())
          .isGreaterThan(lastIds.getOrDefault(message.subject(), 0L));
      lastIds.put(message.subject(), message.id());
    }
    return applied.outcomes();
  }
}

package org.raftbroker.raft.apply;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.deadLetter;
import static org.raftbroker.raft.TestStore.delayed;
import static org.raftbroker.raft.TestStore.publish;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupReader;

/** Tests how commands change a group's counters, due times, timers and resent dead letters. */
final class GroupProgressTest {
  private static final Subject ORDERS = new Subject("orders");

  private final TestStore store;

  GroupProgressTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void updatedSettingsKeepTheCursorsAndTotals() {
    createOrdered();
    store.apply(publish(ORDERS, 2));
    store.advance(Step.ack(ORDERS, 1, 1));
    Group paused =
        store.group().withSettings(store.group().settings().toBuilder().setPaused(true).build(), 2);

    assertThat(store.result(new ReplaceGroup("g", 1, paused.inShard(99, Progress.NONE)))).isOne();

    assertThat(store.group()).isEqualTo(paused);
    assertThat(store.cursor(ORDERS).firstId()).isEqualTo(2);
  }

  @Test
  void remembersWorkersOfTheCurrentEpochUntilTheyLeave() {
    createOrdered();
    store.apply(Command.registerWorker("g", 1, 10, 1), Command.registerWorker("g", 1, 20, 2));

    store.apply(
        Command.registerWorker("g", 1, 10, Command.WORKER_LEFT),
        Command.registerWorker("g", 9, 30, 1));

    assertThat(store.reader().workers(store.group())).isEqualTo(Map.of(20L, 2L));
  }

  @Test
  void startsAtTheFirstMessageOfItsStartTimeButNeverInTheFuture() {
    store.apply(publish(ORDERS, 2));
    store.nowMillis++;
    store.apply(publish(ORDERS, 1));

    store.createGroup(LogGroupSettings.newBuilder(), store.nowMillis + 60_000);

    assertThat(store.cursor(ORDERS).firstId()).isEqualTo(3);
    assertBacklogAndRemoved(1, 0);
  }

  @Test
  void leaderSkipsEvictedMessagesBeforeTheStartWithoutCountingThem() {
    store.enableArchive();
    store.apply(publish(ORDERS, 1));
    store.archiveAll();
    store.nowMillis++;
    store.apply(Command.evict(ORDERS, 1, 1, List.of()), publish(ORDERS, 2));
    store.createGroup(LogGroupSettings.newBuilder().setUnordered(true), store.nowMillis);
    store.apply(delayed(ORDERS, 9));
    assertThat(store.cursor(ORDERS).isStarted()).isFalse();

    store.advance(Step.skip(ORDERS, 1, 1));
    assertBacklogAndRemoved(3, 0);

    store.advance(Step.skip(ORDERS, 2, 2));
    assertBacklogAndRemoved(2, 1);
  }

  @Test
  void skipCountsMessagesButNotReservedIdsAsRemoved() {
    createOrdered();
    store.apply(publish(ORDERS, 2), Command.reserveIds(ORDERS, 1), publish(ORDERS, 1));

    store.advance(Step.skip(ORDERS, 1, 2), Step.skip(ORDERS, 3, 3));

    assertBacklogAndRemoved(1, 2);
  }

  @Test
  void purgeCountsEachGroupsUnsettledMessagesAsRemoved() {
    createOrdered();
    store.apply(
        new ReplaceGroup(
            "idle", 0, new Group("idle", store.group().settings(), 2, 2, 2, 1, 0, Progress.NONE)));
    store.apply(publish(ORDERS, 2), Command.reserveIds(ORDERS, 1), publish(ORDERS, 3));
    store.advance(Step.ack(ORDERS, 1, 1), Step.ack(ORDERS, 2, 1));

    store.apply(Command.purgeSubject(ORDERS, 4));

    assertThat(store.reader().groups("", 9))
        .map(group -> group.progress().removed())
        .containsExactly(1L, 3L);
  }

  @Test
  void unorderedSubjectIsDueWithItsEarliestMessage() {
    createUnordered();

    store.apply(delayed(ORDERS, 500), delayed(ORDERS, 900));
    assertThat(dueInMillis()).isEqualTo(500);

    store.apply(delayed(ORDERS, 100));
    assertThat(dueInMillis()).isEqualTo(100);
  }

  @Test
  void orderedSubjectIsDueWithItsFirstRetainedMessage() {
    createOrdered();

    store.apply(delayed(ORDERS, 500), publish(ORDERS, 1));
    assertThat(dueInMillis()).isEqualTo(500);

    store.apply(Command.purgeSubject(ORDERS, 1));
    assertThat(dueInMillis()).isZero();
  }

  @Test
  void publishOrPurgeInvalidatesTheLeadersDueTime() {
    createUnordered();
    store.apply(publish(ORDERS, 2));
    Step current = Step.schedule(ORDERS, 2, store.nowMillis + 500);

    assertThat(store.advance(Step.schedule(ORDERS, 1, store.nowMillis + 900))).isZero();
    assertThat(store.advance(current)).isOne();
    assertThat(dueInMillis()).isEqualTo(500);

    store.apply(Command.purgeSubject(ORDERS, 1));
    assertThat(store.advance(current)).isZero();
  }

  @Test
  void settlingOrSkippingAPostponedMessageMakesTheNextMessageDue() {
    createOrdered();
    store.apply(publish(ORDERS, 3));
    long later = store.nowMillis + 500;

    store.advance(
        Step.hold(ORDERS, 1, 1, 7, later), Step.schedule(ORDERS, 3, later), Step.ack(ORDERS, 1, 1));
    assertThat(dueInMillis()).isZero();

    store.advance(Step.schedule(ORDERS, 3, later), Step.skip(ORDERS, 2, 2));
    assertThat(dueInMillis()).isZero();
  }

  @Test
  void wakesTheLeaderWheneverASubjectsMessagesChange() {
    createOrdered();

    for (Command change :
        List.of(publish(ORDERS, 1), publish(ORDERS, 1), Command.purgeSubject(ORDERS, 2))) {
      assertThat(store.apply(change).changes().groups().wakeups()).containsExactly(wakeup());
    }

    assertThat(forgetSubject().changes().groups().wakeups()).containsExactly(wakeup());
  }

  @Test
  void purgeDeletesOnlyTheTimersAndFailuresOfPurgedMessages() {
    createUnordered();
    store.apply(publish(ORDERS, 3));
    for (long id = 1; id <= 3; id++) {
      store.advance(
          Step.retry(ORDERS, id, 1, 0, "failed"), Step.defer(ORDERS, id, store.nowMillis + 500));
    }

    store.apply(Command.purgeSubject(ORDERS, 2));
    assertBacklogAndRemoved(1, 2);
    assertThat(failedIds()).containsExactly(3L);

    store.apply(Command.purgeSubject(ORDERS, 3));
    assertBacklogAndRemoved(0, 3);
    assertThat(failedIds()).isEmpty();
  }

  @Test
  void workerCanSettleAMessageWhoseTimerWasPurged() {
    createUnordered();
    store.apply(publish(ORDERS, 1));
    store.advance(
        Step.retry(ORDERS, 1, 1, 0, "failed"), Step.defer(ORDERS, 1, store.nowMillis + 500));

    store.apply(Command.purgeSubject(ORDERS, 1));

    assertThat(store.advance(Step.ack(ORDERS, 1, 2))).isOne();
  }

  @Test
  void deletesAResentCopyWhenItIsSettledPassedOrPurged() {
    createUnordered();
    store.apply(publish(ORDERS, 5));
    for (long id = 1; id <= 5; id++) {
      store.advance(deadLetter(ORDERS, id), Step.resend(ORDERS, id, 0));
    }
    assertThat(firstResent().id()).isEqualTo(6);

    store.advance(Step.ack(ORDERS, 6, 1));
    assertThat(firstResent().id()).isEqualTo(7);

    store.advance(Step.of(Step.Kind.SEEK, ORDERS, 8));
    assertThat(firstResent().id()).isEqualTo(8);

    store.apply(Command.purgeSubject(ORDERS, 8));
    assertThat(firstResent().id()).isEqualTo(9);

    store.advance(Step.skip(ORDERS, 8, 8), Step.defer(ORDERS, 9, store.nowMillis + 500));
    store.apply(Command.purgeSubject(ORDERS, 9));
    assertThat(firstResent().id()).isEqualTo(10);

    store.advance(Step.of(Step.Kind.SEEK, ORDERS, 11));
    assertThat(store.reader().resent(store.group(), ORDERS, 1, 99)).isNull();
  }

  @Test
  void deadLetterResentInPlaceKeepsItsTimeAndSurvivesAPurge() {
    store.createGroup(LogGroupSettings.newBuilder().setStopOnDeadLetter(true), 0);
    store.apply(publish(ORDERS, 2));
    var letter =
        LogDeadLetter.newBuilder()
            .setSubject(ORDERS.name())
            .setId(1)
            .setAttempts(1)
            .setPublishedAtMillis(7);
    store.advance(
        Step.deadLetter(letter.build()),
        Step.resend(ORDERS, 1, 0),
        Step.retry(ORDERS, 1, 1, 0, "failed"));

    store.apply(Command.purgeSubject(ORDERS, 2));

    assertThat(MessageFrame.publishedAtMillis(firstResent().frame())).isEqualTo(7);
    assertThat(failedIds()).containsExactly(1L);
  }

  @Test
  void newGroupGetsAllMatchingMessagesOfItsOwnEntry() {
    createOrdered();
    var settings = LogGroupSettings.newBuilder().addSubjects("orders").addSubjects("early").build();

    store.apply(
        publish(new Subject("early"), 1),
        publish(ORDERS, 1),
        new ReplaceGroup("new", 0, new Group("new", settings, 2, 2, 2, 1, 0, Progress.NONE)),
        publish(ORDERS, 1),
        publish(new Subject("other"), 9));

    assertThat(requireNonNull(store.reader().group("new")).progress().backlog()).isEqualTo(3);
  }

  @Test
  void needsNoArchiveSearchForASubjectCreatedAtItsStartTime() {
    store.enableArchive();
    store.apply(publish(ORDERS, 2));
    store.archiveAll();
    store.apply(Command.evict(ORDERS, 1, 1, List.of()));

    store.createGroup(LogGroupSettings.newBuilder(), store.nowMillis);

    assertThat(store.cursor(ORDERS).isStarted()).isTrue();
    assertBacklogAndRemoved(2, 0);
  }

  @Test
  void startsAfterTheReservedIdsOfASubjectWithoutMessages() {
    createOrdered();

    store.apply(Command.reserveIds(ORDERS, 5), publish(ORDERS, 1));

    assertBacklogAndRemoved(1, 0);
  }

  @Test
  void resendAfterASeekDoesNotRedeliverOlderMessages() {
    createOrdered();
    store.apply(publish(ORDERS, 3));
    store.advance(deadLetter(ORDERS, 1));
    store.nowMillis++;
    store.apply(new ReplaceGroup("g", 1, store.group().withSeek(store.nowMillis, 2)));

    store.advance(Step.resend(ORDERS, 1, 0));

    assertBacklogAndRemoved(1, 0);
  }

  @Test
  void lateSettlementCreatesNoCursorForAForgottenSubject() {
    createOrdered();
    store.apply(publish(ORDERS, 1), Command.purgeSubject(ORDERS, 1));
    forgetSubject();

    assertThat(store.advance(Step.ack(ORDERS, 1, 1))).isZero();

    assertThat(store.cursor(ORDERS).isEmpty()).isTrue();
  }

  @Test
  void seekDiscardsTheTimersAndFailuresOfItsOwnEntry() {
    createUnordered();
    store.apply(publish(ORDERS, 3));

    store.advance(
        Step.retry(ORDERS, 2, 1, 0, "failed"),
        Step.defer(ORDERS, 2, 20),
        Step.of(Step.Kind.SEEK, ORDERS, 1),
        Step.defer(ORDERS, 1, 10),
        Step.defer(ORDERS, 3, 30),
        Step.ack(ORDERS, 1, 1));

    assertThat(store.cursor(ORDERS).timers()).isEqualTo(new Timers(1, 0, 3, 3, 30, 3));
    assertThat(failedIds()).isEmpty();
  }

  @Test
  void purgeLeavesTimersBeyondItsBudgetToTheLeader() {
    createUnordered();
    store.apply(publish(ORDERS, 4_098));
    store.advance(
        LongStream.rangeClosed(1, 4_096)
            .mapToObj(id -> Step.defer(ORDERS, id, 9))
            .toArray(Step[]::new));
    store.advance(
        Step.retry(ORDERS, 4_097, 1, 0, "failed"),
        Step.defer(ORDERS, 4_097, 9),
        Step.defer(ORDERS, 4_098, 9));

    store.apply(Command.purgeSubject(ORDERS, 4_097));
    assertBacklogAndRemoved(2, 4_096);

    store.advance(Step.resume(ORDERS, 4_097, 2));
    assertBacklogAndRemoved(1, 4_097);
    assertThat(failedIds()).isEmpty();
  }

  @Test
  void groupScansTakeTurns() {
    store.apply(
        IntStream.range(0, 3 * PendingWork.SEARCHED_SUBJECTS)
            .mapToObj(i -> Command.reserveIds(new Subject("a" + i), 1))
            .toArray(Command[]::new));
    var all = LogGroupSettings.newBuilder().addSubjects(">").build();
    for (int id = 1; id <= 3; id++) {
      var group = new Group("g" + id, all, id, id, 1, 1, 0, Progress.NONE);
      store.apply(new Command.ReplaceGroup(group.name(), 0, group));
    }

    IntStream.range(0, 3).forEach(turn -> store.apply(Command.expire(1)));

    assertThat(store.view().searchingGroups()).as("no group had every turn").hasSize(3);
  }

  private void createOrdered() {
    store.createGroup(LogGroupSettings.newBuilder(), 0);
  }

  private void createUnordered() {
    store.createGroup(LogGroupSettings.newBuilder().setUnordered(true), 0);
  }

  private void assertBacklogAndRemoved(long backlog, long removed) {
    assertThat(store.group().progress())
        .extracting(Progress::backlog, Progress::removed)
        .containsExactly(backlog, removed);
  }

  private long dueInMillis() {
    return requireNonNull(store.reader().pending(store.group(), ORDERS)).dueMillis()
        - store.nowMillis;
  }

  private List<Long> failedIds() {
    return store.reader().failures(store.group(), "", 0, 99).stream()
        .map(GroupReader.Failure::id)
        .toList();
  }

  private StoredMessage firstResent() {
    return requireNonNull(store.reader().resent(store.group(), ORDERS, 1, 99));
  }

  /** Returns the notification that describes the stored state. */
  private GroupChanges.Wakeup wakeup() {
    return new GroupChanges.Wakeup(
        new GroupChanges.CursorKey(1, ORDERS),
        store.reader().pending(store.group(), ORDERS),
        store.reader().subject(ORDERS));
  }

  private Applied forgetSubject() {
    var policy = new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1);
    store.nowMillis += 1_000;
    store.apply(Command.replaceRetention(1, List.of(policy), false), Command.expire(9));
    return store.apply(Command.applyRetention(List.of(ORDERS), List.of()));
  }
}

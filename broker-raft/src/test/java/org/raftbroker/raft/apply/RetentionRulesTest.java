package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.deadLetter;
import static org.raftbroker.raft.TestStore.delayed;
import static org.raftbroker.raft.TestStore.expiring;
import static org.raftbroker.raft.TestStore.publish;

import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.EvictedRange;

final class RetentionRulesTest {
  private static final Subject ORDERS = new Subject("acme.orders");
  private static final Subject OTHER = new Subject("other");
  private static final Command SWEEP = Command.applyRetention(List.of(ORDERS), List.of());
  private static final RetentionPolicy FORGETS =
      new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1);
  private static final RetentionPolicy REMOVES_SETTLED =
      new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, true, 0);
  private static final RetentionPolicy ONE_MINUTE =
      new RetentionPolicy(SubjectPattern.ALL, new SubjectSettings(0, 0, 0, 60, 0), false, 0);

  private final TestStore store;

  RetentionRulesTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void acceptsOnlyNewerPolicies() {
    assertThat(store.result(policy(FORGETS))).isOne();

    assertThat(store.result(policy(ONE_MINUTE))).isZero();

    assertThat(store.view().retention().policies()).containsExactly(FORGETS);
  }

  @Test
  void newMaximumAgeAppliesToExistingMessages() {
    store.apply(publish(ORDERS, 1));
    store.nowMillis++;
    store.apply(publish(ORDERS, 1), policy(ONE_MINUTE));
    store.nowMillis += 59_999;
    store.apply(SWEEP);
    assertThat(store.view().agingId(ORDERS)).isEqualTo(2);

    store.nowMillis++;
    store.apply(SWEEP);

    assertThat(store.state(ORDERS).stored().messages()).isZero();
    assertThat(store.view().agingId(ORDERS)).isZero();
  }

  @Test
  void keepsOutdatedMessagesInTheStoreUntilTheyAreArchived() {
    store.enableArchive();
    store.apply(policy(ONE_MINUTE), publish(ORDERS, 1));
    store.archiveAll();
    store.apply(publish(ORDERS, 1));
    store.nowMillis += 60_000;

    store.apply(SWEEP);

    assertThat(store.state(ORDERS).firstId()).isEqualTo(3);
    assertThat(store.reader().stored(ORDERS, 2, 99)).hasSize(1);
  }

  @Test
  void forgottenSubjectIsDeletedFromTheCatalogAndStaysForgotten() {
    store.enableArchive();
    store.apply(policy(FORGETS), Command.createSubject(ORDERS, SettingsChange.NONE));
    store.archiveAll();
    store.nowMillis += 1_000;

    store.apply(SWEEP);
    assertThat(store.reader().backlog(-1, 9, 999))
        .singleElement()
        .matches(BacklogRange::isForgotten);

    store.archiveAll();
    assertThat(store.view().subject(ORDERS)).isNull();
  }

  @Test
  void forgottenSubjectRaisesOnlyItsTenantsIdFloor() {
    store.apply(policy(FORGETS), Command.reserveIds(ORDERS, 7));
    store.nowMillis += 1_000;

    store.apply(Command.applyRetention(List.of(ORDERS), List.of("shop.", "acme.")));

    assertThat(store.result(publish(new Subject("acme.new"), 1))).isEqualTo(8);
    assertThat(store.result(publish(OTHER, 1))).isOne();
  }

  @ParameterizedTest
  @CsvSource({"4, 100000, 200001", "4, 100001, 1", "2, 100001, 200003"})
  void sharedIdFloorRisesOnlyInSmallStepsFromLevel3(
      int level, int ids, long firstId, @TempDir Path directory) {
    try (var shard = new TestStore(directory, level)) {
      shard.apply(policy(FORGETS));

      for (int life = 0; life < 2; life++) {
        shard.apply(Command.reserveIds(ORDERS, ids));
        shard.nowMillis += 1_000;
        shard.apply(SWEEP);
      }

      assertThat(shard.result(publish(OTHER, 1))).isEqualTo(firstId);
    }
  }

  @Test
  void doesNotForgetASubjectThatIsActiveConfiguredOrStopped() {
    Subject configured = new Subject("configured");
    Subject stopped = new Subject("stopped");
    store.createGroup(LogGroupSettings.newBuilder().setStopOnDeadLetter(true), 0);
    store.apply(
        policy(FORGETS),
        Command.reserveIds(OTHER, 1),
        publish(stopped, 1),
        Command.createSubject(configured, new SettingsChange(9, null, null, null, null)));
    store.advance(deadLetter(stopped, 1));
    store.nowMillis++;
    store.apply(Command.purgeSubject(stopped, 1), Command.reserveIds(ORDERS, 1));
    store.apply(Command.expire(9));
    store.nowMillis += 999;

    store.apply(Command.applyRetention(store.view().allSubjects("", 9), List.of()));

    assertThat(store.view().allSubjects("", 9)).containsExactly(ORDERS, configured, stopped);
  }

  @ParameterizedTest
  @CsvSource({"25000000, true, true", "25000001, true, false", "1, false, false"})
  void forgetsAnArchivedSubjectOnlyIfARestoreCannotReuseItsIds(
      int ids, boolean isRemovedFromArchive, boolean isForgotten) {
    store.enableArchive();
    store.apply(
        policy(FORGETS), Command.reserveIds(ORDERS, ids), Command.purgeSubject(ORDERS, ids));
    store.archiveAll();
    store.apply(Command.expire(9), Command.markRemoved(ORDERS, isRemovedFromArchive ? ids : 0));
    store.nowMillis += 1_000;

    store.apply(SWEEP);

    assertThat(store.view().subject(ORDERS) == null).isEqualTo(isForgotten);
  }

  @Test
  void keepsAnIdleSubjectUntilItsEvictedMessagesHaveExpired() {
    long expiry = store.nowMillis + 5_000;
    store.enableArchive();
    store.apply(policy(FORGETS), expiring(ORDERS, 5));
    store.archiveAll();
    store.apply(
        Command.evict(ORDERS, 1, 1, List.of(new EvictedRange(1, 1, expiry, expiry, false))));
    store.apply(Command.expire(9));
    store.nowMillis = expiry - 1;
    store.apply(SWEEP);
    assertThat(store.state(ORDERS).firstId()).isOne();

    store.nowMillis = expiry;
    store.apply(SWEEP);

    assertThat(store.state(ORDERS).firstId()).isEqualTo(2);
  }

  @Test
  void messageWithATimerIsNotSettled() {
    store.createGroup(LogGroupSettings.newBuilder().setUnordered(true), 0);
    store.apply(
        policy(REMOVES_SETTLED), publish(ORDERS, 1), delayed(ORDERS, 9), publish(ORDERS, 1));
    store.advance(Step.ack(ORDERS, 1, 1), Step.ack(ORDERS, 3, 1));

    store.apply(SWEEP);

    assertThat(store.state(ORDERS).firstId()).isEqualTo(2);
  }

  @Test
  void messageThatANewGroupHasNotFoundYetIsNotSettled() {
    store.apply(
        IntStream.range(0, PendingWork.SEARCHED_SUBJECTS)
            .mapToObj(i -> Command.reserveIds(new Subject("a" + i), 1))
            .toArray(Command[]::new));
    store.apply(policy(REMOVES_SETTLED), publish(ORDERS, 1));
    store.createGroup(LogGroupSettings.newBuilder(), 0);

    store.apply(SWEEP);

    assertThat(store.group().progress().isSearching()).isTrue();
    assertThat(store.state(ORDERS).firstId()).isOne();
  }

  @Test
  void recoveryRaisesTheIdFloorsOfForgottenSubjects() {
    store.apply(policy(FORGETS), Command.reserveIds(ORDERS, 7));
    store.nowMillis += 1_000;
    store.apply(SWEEP);

    recoverSkippingTenIds();

    assertThat(store.result(publish(ORDERS, 1))).isEqualTo(18);
  }

  @Test
  void loweredLimitRemovesNothingWhileARecoveryHasPausedRetention() {
    store.apply(publish(ORDERS, 3));
    recoverSkippingTenIds();

    store.apply(Command.updateSubject(ORDERS, new SettingsChange(null, null, 1L, null, null)));

    assertThat(store.state(ORDERS).firstId()).isOne();
  }

  @Test
  void forgottenSubjectLosesTheTimersThatExceededAPurgesBudget() {
    var settings = LogGroupSettings.newBuilder().addSubjects(">").setUnordered(true).build();
    for (int id = 1; id <= 70; id++) {
      var group = new Group("g" + id, settings, id, id, 1, 1, 0, Progress.NONE);
      store.apply(new Command.ReplaceGroup(group.name(), 0, group));
    }
    store.apply(policy(FORGETS), publish(OTHER, 999), delayed(OTHER, 60_000));
    store.apply(publish(ORDERS, 999), delayed(ORDERS, 60_000));
    store.apply(Command.purgeSubject(OTHER, 1_000), Command.purgeSubject(ORDERS, 1_000));
    assertThat(store.reader().groups("", 99)).anyMatch(group -> group.progress().backlog() > 0);
    store.apply(Command.expire(9));
    store.nowMillis += 1_000;

    store.apply(SWEEP);

    assertThat(store.view().subject(ORDERS)).isNull();
    for (Group group : store.reader().groups("", 99)) {
      assertThat(store.reader().timer(group, ORDERS, 1_000)).isNull();
      assertThat(store.reader().pending(group, ORDERS)).isNull();
      assertThat(group.progress())
          .returns(0L, Progress::backlog)
          .returns(2_000L, Progress::removed);
    }
  }

  @Test
  void forgottenSubjectLeavesTheAgingIndexBelowLevel3(@TempDir Path directory) {
    try (var shard = new TestStore(directory, FeatureLevel.SPLITS)) {
      shard.apply(expiring(ORDERS, 1));
      shard.nowMillis++;
      var both = new RetentionPolicy(SubjectPattern.ALL, ONE_MINUTE.limits(), false, 1);
      shard.apply(expiring(ORDERS, 1), policy(both));
      shard.apply(SWEEP);
      assertThat(shard.view().agingId(ORDERS)).isEqualTo(2);
      shard.nowMillis += 2_000;

      shard.apply(Command.expire(9));

      assertThat(shard.apply(SWEEP).changes().kept().aging()).containsEntry(ORDERS, 0L);
    }
  }

  private static Command policy(RetentionPolicy policy) {
    return Command.replaceRetention(1, List.of(policy), false);
  }

  private void recoverSkippingTenIds() {
    Recovery recovery =
        new IdSkip(10, false, 0).decide(store.view(), store.nowMillis, store.nowMillis, false);
    store.recover(rules -> rules.recover(recovery, HashRange.ALL, null));
  }
}

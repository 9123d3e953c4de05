package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.publish;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.BacklogRange;

final class RetentionRulesTest {
  private static final Subject ORDERS = new Subject("acme.orders");
  private static final Subject OTHER = new Subject("other");
  private static final Command SWEEP = Command.applyRetention(List.of(ORDERS), List.of());
  private static final RetentionPolicy FORGETS =
      new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1);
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

  private static Command policy(RetentionPolicy policy) {
    return Command.replaceRetention(1, List.of(policy), false);
  }
}

package org.raftbroker.raft.apply;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.expiring;
import static org.raftbroker.raft.TestStore.publish;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.SubjectState;

final class SubjectRulesTest {
  private static final Subject ORDERS = new Subject("orders");

  private final TestStore store;

  SubjectRulesTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void createsOnlyAbsentSubjectsAndChangesOnlyExistingOnes() {
    List<Command> changes =
        List.of(limit(1), Command.purgeSubject(ORDERS, 1), Command.deleteSubject(ORDERS));
    Command create = Command.createSubject(ORDERS, SettingsChange.NONE);
    assertThat(changes).map(store::result).containsOnly(0L);

    store.apply(publish(ORDERS, 3));
    assertThat(store.result(create)).isZero();
    assertThat(changes).map(store::result).containsExactly(4L, 3L, 4L);

    assertThat(changes).as("deleted").map(store::result).containsOnly(0L);
    assertThat(store.reader().settings(ORDERS)).isEqualTo(SubjectSettings.DEFAULT);
    assertThat(List.of(create, create)).map(store::result).containsExactly(4L, 0L);
  }

  @Test
  void purgesAndLimitsCountMessagesButNotReservedIds() {
    // IDs 1, 2, 6, 7 and 10 are messages. The entry that removes some also reserves IDs.
    store.apply(publish(ORDERS, 2), Command.reserveIds(ORDERS, 2));
    List<Long> messageIds = List.of(1L, 2L, 6L, 7L, 10L);

    for (long id = 1; id <= 10; id++) {
      long upToId = id;
      assertThat(keptAfter(Command.purgeSubject(ORDERS, upToId)).messages())
          .isEqualTo(messageIds.stream().filter(kept -> kept > upToId).count());
    }
    assertThat(List.of(5, 4, 3, 2, 1))
        .map(max -> keptAfter(limit(max)).firstId())
        .containsExactly(1L, 2L, 3L, 7L, 8L);
    assertThat(keptAfter(Command.purgeSubject(ORDERS, 4), limit(2)).firstId()).isEqualTo(7);
  }

  @Test
  void subjectAgesWhileItHasAMaximumAgeAndMessages() {
    store.apply(publish(ORDERS, 2));
    assertThat(agesAfter(maxAge(60))).isTrue();
    assertThat(agesAfter(maxAge(0))).isFalse();
    assertThat(agesAfter(publish(ORDERS, 1))).isFalse();

    store.apply(maxAge(60), publish(ORDERS, 1));
    assertThat(agesAfter(Command.purgeSubject(ORDERS, 3))).isTrue();
    assertThat(agesAfter(Command.purgeSubject(ORDERS, 4))).isFalse();
    assertThat(agesAfter(publish(ORDERS, 1))).isTrue();
    assertThat(agesAfter(Command.deleteSubject(ORDERS))).isFalse();
  }

  @Test
  void onlyALowerMaximumAgeAffectsMessagesWithCappedExpirations(@TempDir Path directory) {
    try (var old = new TestStore(directory, FeatureLevel.SPLITS)) {
      old.apply(publish(ORDERS, 1), maxAge(60), publish(ORDERS, 1), maxAge(60), maxAge(90));
      assertThat(old.view().agingId(ORDERS)).isOne();

      old.apply(maxAge(30));

      assertThat(old.view().agingId(ORDERS)).isEqualTo(2);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void messageThatIsPurgedAndExpiresIsRemovedOnce(boolean isRemovedBeforeExpiry) {
    store.apply(expiring(ORDERS, 1), expiring(ORDERS, 1), expiring(ORDERS, 1), publish(ORDERS, 1));
    store.apply(Command.purgeSubject(ORDERS, 2));
    if (isRemovedBeforeExpiry) {
      store.apply(Command.expire(9));
    }

    store.nowMillis += 1_000;
    store.apply(Command.expire(9));

    int bytes = requireNonNull(store.reader().message(ORDERS, 4)).frame().length;
    assertThat(store.state(ORDERS).stored()).isEqualTo(new SubjectState.Stored(1, bytes));
  }

  @Test
  void changedSettingsMustBeArchived() {
    store.enableArchive();
    store.apply(publish(ORDERS, 1));
    store.archiveAll();

    store.apply(limit(9), Command.markArchived(store.appliedIndex() + 1));
    assertThat(store.state(ORDERS).isArchivedBy(store.view().archive()))
        .as("an entry cannot archive itself")
        .isFalse();
    assertThat(store.reader().backlog(-1, 9, 999))
        .map(BacklogRange::subject)
        .containsExactly(ORDERS);

    store.archiveAll();
    assertThat(store.state(ORDERS).isArchivedBy(store.view().archive())).isTrue();
  }

  @Test
  void limitPassesOnlyTheSubjectsOwnReservedIds() {
    store.apply(Command.reserveIds(ORDERS, 1), publish(ORDERS, 3));

    store.apply(Command.reserveIds(new Subject("other"), 9), limit(2));

    assertThat(store.state(ORDERS).firstId()).isEqualTo(3);
  }

  @Test
  void publishOfALargeMessageEnforcesTheByteLimit() {
    store.apply(Command.createSubject(ORDERS, new SettingsChange(null, null, null, null, 70_000L)));
    var large =
        new AppendBatch(
            List.of(
                NewMessages.of(ORDERS, ByteString.copyFrom(new byte[70_000]), 0, Map.of(), null)));

    store.apply(large);
    store.apply(large);

    assertThat(store.state(ORDERS).firstId()).isEqualTo(2);
  }

  @Test
  void subjectWithoutItsOwnMaximumAgeAgesWhileItsPolicyHasOne() {
    var policy =
        new RetentionPolicy(SubjectPattern.ALL, new SubjectSettings(0, 0, 0, 60, 0), false, 0);
    store.apply(Command.replaceRetention(1, List.of(policy), false), publish(ORDERS, 2));
    assertThat(agesAfter(maxAge(0))).isTrue();

    store.apply(Command.replaceRetention(2, List.of(), false));

    assertThat(agesAfter(Command.purgeSubject(ORDERS, 1))).isFalse();
  }

  /** Returns what an entry would retain that assigns IDs 5 to 10 and then runs the commands. */
  private SubjectState.Kept keptAfter(Command... commands) {
    List<Submission> submissions =
        Stream.concat(
                Stream.of(
                    Command.reserveIds(ORDERS, 1),
                    publish(ORDERS, 2),
                    Command.reserveIds(ORDERS, 2),
                    publish(ORDERS, 1)),
                Stream.of(commands))
            .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
            .toList();
    var entry = new Entry(1, store.appliedIndex() + 1, store.nowMillis, submissions);
    return requireNonNull(Applier.apply(store.view(), entry).changes().subjects().get(ORDERS))
        .kept();
  }

  private boolean agesAfter(Command command) {
    store.apply(command);
    return !store.reader().aging(0, 1).isEmpty();
  }

  private static Command limit(long messages) {
    return Command.updateSubject(ORDERS, new SettingsChange(null, null, messages, null, null));
  }

  private static Command maxAge(int seconds) {
    return Command.updateSubject(ORDERS, new SettingsChange(null, null, null, seconds, null));
  }
}

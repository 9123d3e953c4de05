package org.raftbroker.raft.write;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.SampleCommands.ORDERS;
import static org.raftbroker.raft.TestStore.publish;

import com.google.protobuf.ByteString;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ManualReplica;
import org.raftbroker.raft.SampleCommands;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.time.ManualScheduler;

final class AdmissionTest {
  private static final SingleCommand RESERVE = Command.reserveIds(ORDERS, 1);
  private static final SingleCommand DELETE = Command.deleteSubject(ORDERS);
  private static final SingleCommand CHANGE_MAP =
      Command.replaceClusterMap(0, ByteString.copyFromUtf8("map"));

  private static final List<Command> ASSIGNING_IDS =
      List.of(
          publish(ORDERS, 1),
          RESERVE,
          batch(RESERVE, RESERVE),
          batch(CHANGE_MAP, RESERVE),
          batch(Command.reserveIds(ORDERS, 2), DELETE),
          advance(Step.Kind.RESEND));
  private static final List<Command> MAP_CHANGES =
      List.of(CHANGE_MAP, batch(CHANGE_MAP, CHANGE_MAP));
  private static final List<Command> ALL =
      Stream.of(
              ASSIGNING_IDS,
              MAP_CHANGES,
              List.of(batch(CHANGE_MAP, DELETE)),
              Stream.of(Step.Kind.values()).map(AdmissionTest::advance).toList(),
              SampleCommands.ONE_OF_EACH)
          .flatMap(List::stream)
          .distinct()
          .toList();

  private final BrokerException rolledBack =
      new BrokerException(Reason.ARCHIVE_NOT_OPEN, "rolled back");
  private final BrokerException diskFull = new BrokerException(Reason.DISK_FULL, "full");
  private final ManualScheduler timer = new ManualScheduler();
  private final TestStore store;
  private final ManualReplica leader;

  AdmissionTest(@TempDir Path directory) {
    store = new TestStore(directory, FeatureLevel.FIRST);
    leader = new ManualReplica(0, store, timer, archive());
  }

  @AfterEach
  void close() {
    store.close();
  }

  /**
   * Regression test: a fenced leader assigned IDs to a forwarded batch of reservations, and to
   * resent dead letters.
   */
  @Test
  void fenceRejectsExactlyTheCommandsThatAssignIdsOnEveryPath() {
    openArchive();

    leader.shard.admission().fence(rolledBack);

    assertRejectsOnlyNewIds(leader, Reason.ARCHIVE_NOT_OPEN);
    assertThat(ALL).filteredOn(this::rejectsForwarded).hasSameElementsAs(ASSIGNING_IDS);
    assertThat(ALL)
        .filteredOn(command -> errorOf(leader.shard.writer().propose(command)) != null)
        .hasSameElementsAs(ASSIGNING_IDS);
    assertThat(store.reader().head(ORDERS)).isZero();
  }

  @Test
  void fencedLeaderAppliesNoPartOfAForwardedCallThatAssignsIds() {
    openArchive();
    leader.shard.admission().fence(rolledBack);

    assertThat(rejectsForwarded(CHANGE_MAP, RESERVE)).isTrue();

    assertThat(store.reader().clusterMap().version()).isZero();
  }

  @Test
  void followerRetriesUntilTheLeaderLiftsItsFence() {
    openArchive();
    leader.shard.admission().fence(rolledBack);
    CompletableFuture<Long> id = follower().shard.submit(RESERVE);
    timer.advance(Duration.ofSeconds(1));
    assertThat(id).isNotDone();

    leader.shard.admission().fence(null);
    timer.advance(Duration.ofSeconds(1));

    assertThat(id).isCompletedWithValue(1L);
  }

  /** Regression test: a retry bypassed the fence if its own node had become the leader. */
  @Test
  void requestAdmittedBeforeTheFenceGetsNoIdAfterAnElection() {
    openArchive();
    leader.leaderId = null;
    CompletableFuture<Long> id = leader.shard.submit(RESERVE);

    leader.shard.admission().fence(rolledBack);
    leader.leaderId = "n1";
    timer.advance(GroupCommitConfig.DEFAULT.commitTimeout());

    assertThat(errorOf(id)).isEqualTo(Reason.TIMED_OUT);
    assertThat(store.reader().head(ORDERS)).isZero();
  }

  /** Regression test: the leader rejected two cluster map changes that arrived in one batch. */
  @Test
  void acceptsOnlyClusterMapChangesUntilTheArchiveIsOpen() {
    assertThat(ALL)
        .filteredOn(command -> !rejectsForwarded(command))
        .hasSameElementsAs(MAP_CHANGES);
    assertThat(rejectsForwarded(CHANGE_MAP, DELETE)).isTrue();
    assertThat(publishError(leader)).isEqualTo(Reason.ARCHIVE_NOT_OPEN);
    assertThat(singleCommands())
        .filteredOn(command -> errorOf(leader.shard.submit(command)) != Reason.ARCHIVE_NOT_OPEN)
        .containsExactly(CHANGE_MAP);
  }

  @Test
  void newShardIsReadyForItsLevelOnlyAfterTheArchiveIsOpen() {
    leader.initialLevel = FeatureLevel.supported();
    assertThat(leader.shard.admission().missingLevel()).isEmpty();

    store.apply(Command.openArchive(1));
    assertThat(leader.shard.admission().missingLevel()).hasValue(FeatureLevel.supported());

    store.apply(Command.raiseLevel(FeatureLevel.supported()));
    assertThat(leader.shard.admission().missingLevel()).isEmpty();
  }

  @Test
  void runningShardAcceptsWritesWhileTheArchiveIsBeingEnabled() {
    store.apply(Command.raiseLevel(FeatureLevel.supported()));

    assertThat(publishError(leader)).isNull();
    assertThat(ALL).noneMatch(this::rejectsForwarded);
  }

  @Test
  void fullDiskOfTheLeaderRejectsOnlyNewIdsOnEveryNode() {
    openArchive();

    leader.diskFull = diskFull;

    assertRejectsOnlyNewIds(leader, Reason.DISK_FULL);
    assertRejectsOnlyNewIds(follower(), Reason.DISK_FULL);
  }

  @Test
  void fullDiskOfAFollowerRejectsPublishesOnlyWithoutALeader() {
    openArchive();
    ManualReplica follower = follower();

    follower.diskFull = diskFull;
    assertThat(publishError(follower)).isNull();

    follower.leaderId = null;
    assertThat(publishError(follower)).isEqualTo(Reason.DISK_FULL);
  }

  @Test
  void fullBacklogRejectsOnlyNewIdsUntilItIsArchived() {
    openArchive();

    store.apply(Command.reserveIds(ORDERS, (int) ArchiveState.MAX_BACKLOG_IDS));
    assertRejectsOnlyNewIds(leader, Reason.ARCHIVE_BACKLOG_FULL);

    store.apply(Command.markArchived(store.appliedIndex()));
    assertThat(publishError(leader)).isNull();
  }

  @Test
  void shardsShareTheBacklogLimitInProportionToTheirRanges() {
    var half = new HashRange(0, 2);
    Admission admission = new ManualReplica(0, store, timer, archive()).shard.admission();

    assertThat(admission.backlogError(half, withBacklogBytes(499))).isNull();
    assertThat(admission.backlogError(half, withBacklogBytes(500))).isNotNull();
  }

  @Test
  void rejectsCommandsAboveTheClustersLevel() {
    store.apply(Command.openArchive(1));
    SingleCommand tooNew = Command.skipLost(ORDERS, 1, 2);

    leader.clusterLevel = FeatureLevel.SPLITS;

    assertThat(singleCommands())
        .filteredOn(command -> errorOf(leader.shard.submit(command)) == Reason.LEVEL_TOO_LOW)
        .containsExactly(tooNew);
    assertThat(
            List.of(
                batch(DELETE, tooNew),
                Command.evict(ORDERS, 1, 1, List.of()),
                Command.applyRetention(List.of(ORDERS), List.of("acme."))))
        .allMatch(
            command -> errorOf(leader.shard.writer().propose(command)) == Reason.LEVEL_TOO_LOW);
  }

  @Test
  void nodeWithoutAReplicaUsesTheArchiveStateOfAnotherNode(@TempDir Path directory) {
    try (var empty = new TestStore(directory, FeatureLevel.FIRST)) {
      var node = new ManualReplica(0, empty, timer, archive());
      node.peer = leader.shard;
      node.isServing = false;
      node.clusterLevel = FeatureLevel.FIRST;
      assertThat(refreshedRejection(node)).hasMessageContaining("until it has read the used IDs");

      store.apply(Command.openArchive(1));
      assertThat(refreshedRejection(node)).isNull();

      store.apply(publish(ORDERS, 1_000));
      assertThat(refreshedRejection(node)).hasMessageContaining("1000 unarchived messages");
    }
  }

  @Test
  void doesNotBlameTheArchiveIfTheOnlyReplicaHasFailed() {
    leader.isServing = false;
    assertThat(leader.shard.admission().rejection(HashRange.ALL)).isNotNull();

    leader.problem = "is corrupt";

    assertThat(leader.shard.admission().rejection(HashRange.ALL)).isNull();
  }

  private void assertRejectsOnlyNewIds(ManualReplica node, Reason reason) {
    assertThat(publishError(node)).isEqualTo(reason);
    for (SingleCommand command : singleCommands()) {
      assertThat(errorOf(node.shard.submit(command)))
          .as("%s", command)
          .isEqualTo(command.equals(RESERVE) ? reason : null);
    }
  }

  private boolean rejectsForwarded(Command... commands) {
    var result =
        leader
            .shard
            .writer()
            .submitForwarded(
                Stream.of(commands)
                    .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
                    .toList());
    timer.advance(Duration.ZERO);
    assertThat(result).isDone();
    return result.isCompletedExceptionally();
  }

  private @Nullable Reason publishError(ManualReplica node) {
    return errorOf(node.shard.publish(publish(ORDERS, 1).messages()));
  }

  /** Returns why a request fails, or null if it succeeds. */
  private @Nullable Reason errorOf(CompletableFuture<?> result) {
    timer.advance(Duration.ofSeconds(1));
    assertThat(result).isDone();
    Throwable failure = result.handle((value, thrown) -> thrown).join();
    return failure == null ? null : requireNonNull(BrokerException.reasonOf(failure));
  }

  /** Returns a node's decision once it has refreshed its cached archive state. */
  private @Nullable BrokerException refreshedRejection(ManualReplica node) {
    timer.advance(Duration.ofSeconds(1));
    var _ = node.shard.admission().rejection(HashRange.ALL);
    timer.advance(Duration.ZERO);
    return node.shard.admission().rejection(HashRange.ALL);
  }

  private void openArchive() {
    store.apply(Command.openArchive(1), Command.raiseLevel(FeatureLevel.supported()));
  }

  private ManualReplica follower() {
    var follower = new ManualReplica(0, store, timer, archive());
    follower.leaderId = "n2";
    follower.peer = leader.shard;
    return follower;
  }

  private static List<SingleCommand> singleCommands() {
    return ALL.stream()
        .filter(SingleCommand.class::isInstance)
        .map(SingleCommand.class::cast)
        .toList();
  }

  private static Command batch(SingleCommand... commands) {
    return new CommandBatch(List.of(commands));
  }

  private static Command advance(Step.Kind kind) {
    return new AdvanceGroup("g", 1, List.of(Step.ack(ORDERS, 1, 1), Step.of(kind, ORDERS, 2)));
  }

  private static ArchiveState withBacklogBytes(long bytes) {
    return new ArchiveState(new Incarnation(1, 1), true, 0, 1, 1, bytes, false);
  }

  /** Returns an archive with a backlog limit of 1,000 bytes. */
  private static SharedArchive archive() {
    Object unreachable =
        Proxy.newProxyInstance(
            Archive.class.getClassLoader(),
            new Class<?>[] {Archive.class},
            (self, method, arguments) -> {
              throw new AssertionError("a write must not access the archive");
            });
    return new SharedArchive(
        (Archive) unreachable, 1_000, new ReadAheadCache(1 << 20, new ManualScheduler()));
  }
}

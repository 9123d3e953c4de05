package org.raftbroker.server.restore;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/** Starts a node with one shard, whose log and databases agree unless a test changes them. */
final class HistoryCheckTest implements Waiter {
  private final MemoryCatalog catalog = new MemoryCatalog(ARCHIVE_ID);
  private final MemoryArchive archive = new MemoryArchive(ARCHIVE_ID, () -> 0);
  private final TestShard replica;
  private final HistoryCheck check;
  private ClusterMap committedMap = TieredNode.FIRST_MAP.withArchiveId(ARCHIVE_ID);
  private @Nullable ClusterMap knownMap = committedMap;
  private Duration now = Duration.ofHours(1);

  HistoryCheckTest(@TempDir Path directory) {
    replica = new TestShard(directory);
    replica.apply(Command.adoptSubjects(new Incarnation(1, 7), List.of()));
    replica.apply(Command.openArchive(1));
    check =
        new HistoryCheck(
            replica.shards,
            new DatabaseTier(catalog, archive),
            new HistoryCheck.MapAccess(() -> knownMap, this::commit),
            this);
  }

  @AfterEach
  void close() {
    replica.close();
  }

  @Test
  void holdsBackAllWritesUntilTheComparisonSucceeds() throws Exception {
    knownMap = null;
    check.step();
    assertStarting();

    knownMap = committedMap;
    check.step();

    assertOpen();
  }

  @Test
  void holdsBackAllWritesWithoutAQuorum() throws Exception {
    replica.isLagging = true;

    check.step();

    assertStarting();
  }

  @Test
  void leaderlessShardStaysClosedWithoutDelayingReadiness() throws Exception {
    replica.knowsLeader = false;

    check.step();

    assertThat(check.condition()).isEmpty();
    assertThat(replica.shard.admission().fenceError()).isNotNull();
  }

  @Test
  void runningClusterStopsArchivingWithinFiveSecondsOfATakeover() throws Exception {
    check.step();
    catalog.open(0, new Incarnation(2, 8));
    stepAfter(4_999);
    assertOpen();

    stepAfter(1);

    assertFenced("taken over");
    assertThat(committedMap.fence()).contains("taken over");
  }

  @Test
  void adoptsTheFenceOfAnotherNode() throws Exception {
    check.step();

    knownMap = committedMap.withFence("found by n2");
    check.step();

    assertFenced("found by n2");
  }

  @Test
  void detectsARollbackInCassandraWhilePostgresIsDown() throws Exception {
    catalog.isDown = true;
    advanceArchiveBeyondTheLog();

    check.step();

    assertFenced("rolled back");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void assignsIdsButDoesNotArchiveUntilBothDatabasesRespond(boolean isCatalogDown)
      throws Exception {
    catalog.isDown = isCatalogDown;
    archive.isDown = !isCatalogDown;
    check.step();
    assertThat(replica.shard.admission().fenceError()).isNull();

    catalog.isDown = false;
    archive.isDown = false;
    stepAfter(1_999);
    assertThatThrownBy(() -> check.mayWrite(0)).isInstanceOf(ArchiveException.class);

    stepAfter(1);
    assertOpen();
  }

  @Test
  void laterOutageDoesNotRevokeASuccessfulComparison() throws Exception {
    check.step();

    catalog.isDown = true;
    stepAfter(5_000);

    assertOpen();
  }

  @Test
  void outageDoesNotHideAFenceThatOnlyTheNewestMapHas() throws Exception {
    catalog.isDown = true;
    committedMap = committedMap.withFence("found earlier");

    check.step();

    assertFenced("found earlier");
  }

  @Test
  void doesNotPersistAFenceFromUnclaimedDatabases() throws Exception {
    knownMap = TieredNode.FIRST_MAP;
    advanceArchiveBeyondTheLog();

    check.step();

    assertFenced("rolled back");
    assertThat(committedMap.fence()).isEmpty();
  }

  @Test
  void drillAssignsIdsButNeverWritesToTheDatabases() throws Exception {
    recover(new Recovery(1_000, 1_001, 9_000, 1, Map.of(), true, false));

    check.step();

    assertThat(replica.shard.admission().fenceError()).isNull();
    assertThat(check.mayWrite(0)).isFalse();
  }

  @Test
  void discardsTheSnapshotsOfALostHistoryBeforeArchiving() throws Exception {
    catalog.save(
        new RecoveryTables.Snapshot(HashRange.ALL, 5_000, List.of()), new Incarnation(1, 7));
    recover(new Recovery(1_000, 1_001, 9_000, 1, Map.of(), false, false));

    check.step();

    assertOpen();
    assertThat(catalog.snapshots()).isEmpty();
  }

  @Test
  void doesNotArchiveWhileTheSnapshotsOfALostHistoryRemain() throws Exception {
    recover(new Recovery(1_000, 1_001, 9_000, 1, Map.of(), false, false));
    catalog.failsToDiscard = true;

    check.step();

    assertThatThrownBy(() -> check.mayWrite(0)).hasMessage("cannot discard");
  }

  @Test
  void fencesThisNodeEvenIfTheMapUpdateFails() throws Exception {
    advanceArchiveBeyondTheLog();
    var map =
        new HistoryCheck.MapAccess(() -> knownMap, change -> failedFuture(new TimeoutException()));
    var isolated = new HistoryCheck(replica.shards, new DatabaseTier(catalog, archive), map, this);

    isolated.step();

    assertThat(replica.shard.admission().fenceError()).hasMessageContaining("rolled back");
  }

  @Override
  public long nanoTime() {
    return now.toNanos();
  }

  @Override
  public void await(CompletableFuture<?> result, Duration timeout)
      throws InterruptedException, ExecutionException, TimeoutException {
    Waiter.SYSTEM.await(result, replica.isLagging ? Duration.ZERO : timeout);
  }

  private CompletableFuture<ClusterMap> commit(UnaryOperator<ClusterMap> change) {
    committedMap = change.apply(committedMap);
    return completedFuture(committedMap);
  }

  private void recover(Recovery recovery) {
    RocksShardStore store = replica.store();
    store.write(
        new RecoveryRules(store.view(), 1, store.appliedIndex() + 1)
            .recover(recovery, HashRange.ALL, null));
  }

  private void advanceArchiveBeyondTheLog() {
    archive.setPosition(new LogPosition(0, 1, 99, 0, OptionalLong.empty(), 0)).join();
  }

  private void stepAfter(long millis) throws InterruptedException {
    now = now.plusMillis(millis);
    check.step();
  }

  private void assertStarting() {
    assertThat(check.condition().map(Condition::type)).contains(Condition.Type.STARTING);
    assertThat(check.mayWrite(0)).isFalse();
    assertThat(replica.shard.admission().fenceError()).hasMessageContaining("just started");
  }

  private void assertOpen() {
    assertThat(check.condition()).isEmpty();
    assertThat(check.isFenced()).isFalse();
    assertThat(check.mayWrite(0)).isTrue();
    assertThat(replica.shard.admission().fenceError()).isNull();
  }

  private void assertFenced(String reason) {
    assertThat(check.condition().map(Condition::type)).contains(Condition.Type.FENCED);
    assertThat(check.isFenced()).isTrue();
    assertThat(check.mayWrite(0)).isFalse();
    assertThat(replica.shard.admission().fenceError()).hasMessageContaining(reason);
  }
}

package org.raftbroker.server.restore;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.read.LocalReplica;
import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.raft.retention.MaxAgeTask;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.ManualScheduler;

/** Follows three messages through archiving, which is durable after 20 s, and eviction at 100 s. */
class TieredStorageTest {
  private static final Subject ORDERS = new Subject("orders");

  private volatile Instant now = Instant.parse("2030-01-01T00:00:00Z");
  private final MemoryArchive archive = new MemoryArchive(ARCHIVE_ID, () -> now.toEpochMilli());
  private final Map<Long, StoredMessage> rows = archive.of(ORDERS);
  private final TieredNode node;
  private final TestShard replica;
  private int stalledShard = -1;

  TieredStorageTest(@TempDir Path disk) throws InterruptedException {
    var databases = new DatabaseTier(new MemoryCatalog(ARCHIVE_ID), archive);
    node = new TieredNode(disk, databases, Duration.ofSeconds(100), () -> now);
    node.setMap(TieredNode.FIRST_MAP.withId("first").withArchiveId(ARCHIVE_ID));
    replica = node.of(ORDERS);
    run(60);
    replica.publish(Stream.of("orders", "orders", "orders"));
  }

  @AfterEach
  void close() {
    node.close();
  }

  @Test
  void rewritesABatchThatAnOutageMayHaveLost() throws Exception {
    run(20);
    archive.outages++;
    rows.remove(2L);

    run(20);
    assertThat(replica.shard.reader().archive().backlogMessages()).isEqualTo(3);

    run(20);
    assertThat(replica.shard.reader().archive().backlogMessages()).isZero();
    assertThat(rows).containsOnlyKeys(1L, 2L, 3L);
  }

  @Test
  void backfillsAnArchiveWhoseCheckpointIsBehind() throws Exception {
    run(40);
    ArchiveState state = replica.shard.reader().archive();
    OptionalLong behind = OptionalLong.of(state.archivedIndex() - 1);
    archive.setCheckpoint(replica.shard.number(), state.incarnation(), behind).join();
    rows.remove(1L);

    run(10);

    assertThat(rows).containsOnlyKeys(1L, 2L, 3L);
  }

  @Test
  void evictsOnlyOldMessagesAndOnlyToAFullyReplicatedArchive() throws Exception {
    archive.shortfall = "one replica";
    run(100);
    replica.publish(Stream.of("orders"));
    run(40);
    assertThat(evictedId()).isZero();

    archive.shortfall = null;
    run(10);
    assertThat(evictedId()).isEqualTo(3);
  }

  /**
   * Regression test: a stuck group kept expired bodies on the disk beyond the deletion deadline.
   */
  @Test
  void evictsExpiringMessagesAfterADayEvenIfAGroupNeedsThem() throws Exception {
    var settings = LogGroupSettings.newBuilder().addSubjects(">").build();
    replica.apply(
        new Command.ReplaceGroup(
            "stuck",
            Group.NO_REVISION,
            new Group("stuck", settings, 1, 1, 1, 1, 0, Progress.NONE)));
    replica
        .shard
        .publish(List.of(NewMessages.of(ORDERS, ByteString.EMPTY, 90_000, Map.of(), null)))
        .join();
    replica.publish(Stream.of("orders"));
    run(40);
    now = now.plus(Duration.ofHours(23));
    run(40);
    assertThat(evictedId()).isZero();

    now = now.plus(Duration.ofHours(1));
    run(40);

    assertThat(evictedId()).isEqualTo(4);
  }

  @Test
  void evictsAnAlteredMessageOnlyAfterItsRepairIsDurable() throws Exception {
    run(100);
    byte[] original = requireNonNull(rows.get(2L)).frame();
    byte[] altered =
        MessageFrame.decode(original).toBuilder().setSubject("ORDERS").build().toByteArray();
    rows.put(2L, StoredMessage.ofFrame(ORDERS, altered));

    run(30);
    assertThat(requireNonNull(rows.get(2L)).frame()).isEqualTo(original);
    assertThat(evictedId()).isZero();

    run(20);
    assertThat(evictedId()).isEqualTo(3);
  }

  @Test
  void deletesPurgedRowsOnlyOnceASnapshotOfFullyArchivedShardsRecordsThePurge() throws Exception {
    run(40);
    stalledShard = 1 - replica.shard.number();
    node.shards.get(stalledShard).publish(Stream.of("unarchived"));
    replica.apply(Command.purgeSubject(ORDERS, 2));
    run(60);
    assertThat(rows).containsOnlyKeys(1L, 2L, 3L);

    stalledShard = -1;
    run(60);
    assertThat(rows).containsOnlyKeys(3L);
  }

  @Test
  void reportsAMissingFirstOrLastRowAsLost() throws Exception {
    run(130);
    rows.keySet().retainAll(List.of(2L));
    LocalReplica reads = readsWithArchive();

    assertThat(reads.fetch(ORDERS, 2).join().id()).isEqualTo(2);
    for (long id : List.of(1L, 3L)) {
      assertThatThrownBy(reads.fetch(ORDERS, id)::join).hasMessageContaining("is missing");
      assertThatThrownBy(reads.readNow(ORDERS, id, 999)::join).hasMessageContaining("is missing");
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 3, 4})
  void readSkipsNothingThatIsEvictedOrPublishedBetweenItsLookups(int lookups) throws Exception {
    run(40);
    LocalReplica reads = readsWithArchive();
    var evict = Command.evict(ORDERS, 1, 3, EvictedRange.of(List.copyOf(rows.values())));

    afterLookups(lookups, evict, Command.expire(9));
    assertThat(reads.readNow(ORDERS, 1, 999).join().messages()).hasSize(3);

    var message = NewMessages.of(ORDERS, ByteString.EMPTY, 0, Map.of(), null);
    afterLookups(lookups, new Command.AppendBatch(List.of(message)));
    MessageRange tail = reads.readNow(ORDERS, 4, 999).join();
    assertThat(tail.completeTo()).isLessThanOrEqualTo(3L + tail.messages().size());
  }

  /** Regression test: a pass that evicted many subjects delayed the next by 20 minutes. */
  @Test
  void productivePassDoesNotDelayTheNext() throws Exception {
    run(80);
    now = now.plusSeconds(40);
    replica.afterRead = () -> now = now.plusSeconds(10);
    node.step(-1);
    replica.afterRead = () -> {};
    assertThat(evictedId()).isEqualTo(3);

    replica.publish(Stream.of("orders"));
    run(150);

    assertThat(evictedId()).isEqualTo(4);
  }

  @Test
  void slowPassWithNothingToEvictDelaysTheNextByAtMostFiveMinutes() throws Exception {
    run(40);
    now = now.plusSeconds(30);
    AtomicInteger slowReads = new AtomicInteger();
    replica.afterRead =
        () -> {
          if (StackWalker.getInstance()
                  .walk(frames -> frames.anyMatch(each -> each.getClassName().endsWith("Evictor")))
              && slowReads.getAndIncrement() == 0) {
            now = now.plusSeconds(20);
          }
        };
    node.step(-1);

    run(290);
    assertThat(evictedId()).isZero();
    run(20);
    assertThat(evictedId()).isEqualTo(3);
  }

  /** Regression test: each message was verified with its own query as soon as it was old enough. */
  @Test
  void evictsASteadySubjectInRuns() throws Exception {
    Set<Long> evictedIds = new HashSet<>();

    for (int second = 0; second < 500; second++) {
      replica.publish(Stream.of("orders"));
      now = now.plusSeconds(1);
      node.step(-1);
      evictedIds.add(evictedId());
    }

    assertThat(evictedIds).hasSizeLessThan(20);
    assertThat(evictedId()).as("after 1.25 times the retention").isGreaterThanOrEqualTo(375);
  }

  @Test
  void reportsEvictionAndRemovalThatAchieveNothing() throws Exception {
    archive.shortfall = "one replica";
    stalledShard = 1 - replica.shard.number();
    node.shards.get(stalledShard).publish(Stream.of("unarchived"));
    run(40);
    replica.apply(Command.purgeSubject(ORDERS, 1));

    run(1_000);

    assertThat(overdueTasks()).containsOnly("eviction", "archive-removal", "metadata-snapshot");
    archive.shortfall = null;
    stalledShard = -1;
    run(100);
    assertThat(node.tasks.problems()).isEmpty();
  }

  @Test
  void reportsArchivingWhoseWritesNeverBecomeDurable() throws Exception {
    for (int i = 0; i < 100; i++) {
      archive.outages++;
      run(10);
    }

    assertThat(overdueTasks()).contains("archive");
  }

  private List<String> overdueTasks() {
    return node.tasks.problems().stream()
        .filter(problem -> problem.contains("shard " + replica.shard.number() + " is overdue"))
        .map(problem -> problem.split(" ", -1)[2])
        .toList();
  }

  /**
   * Regression test: every pass searched the archive for a cutoff that had not reached a message.
   */
  @Test
  void maxAgeReadsTheArchiveOnlyIfAMessageMayBeDue() throws Exception {
    replica.apply(Command.updateSubject(ORDERS, new SettingsChange(null, null, null, 1_000, null)));
    run(500);
    replica.publish(Stream.of("orders"));
    run(300);
    replica.publish(Stream.of("orders"));
    run(400);
    ManualScheduler timer = new ManualScheduler();
    var task =
        new MaxAgeTask(shardWithArchive(new ReadAheadCache(0, timer)), timer, replica::millis);
    long before = archive.reads;

    for (int pass = 0; pass < 20; pass++) {
      replica.publish(Stream.of("other"));
      timer.advance(Duration.ofSeconds(1));
      task.step();
    }
    assertThat(replica.shard.reader().firstId(ORDERS)).isEqualTo(4);
    assertThat(archive.reads - before).isOne();

    now = now.plusSeconds(400);
    for (int pass = 0; pass < 4; pass++) {
      timer.advance(Duration.ofSeconds(1));
      task.step();
    }
    assertThat(replica.shard.reader().firstId(ORDERS)).isEqualTo(5);
  }

  @Test
  void searchForATimeAfterTheLastMessageDoesNotReadTheArchive() throws Exception {
    run(130);
    long before = archive.reads;

    assertThat(readsWithArchive().firstIdAtOrAfter(ORDERS, now.toEpochMilli()).join()).isEqualTo(4);
    assertThat(archive.reads).isEqualTo(before);
  }

  private void afterLookups(int count, Command... commands) {
    var left = new AtomicInteger(count);
    replica.afterRead =
        () -> {
          if (left.decrementAndGet() == 0) {
            Stream.of(commands).forEach(replica::apply);
          }
        };
  }

  private LocalReplica readsWithArchive() {
    return shardWithArchive(new ReadAheadCache(1 << 20, replica.timer)).local();
  }

  private ReplicatedShard shardWithArchive(ReadAheadCache cache) {
    var context =
        new ReplicatedShard.Context(
            "n1",
            GroupCommitConfig.DEFAULT,
            replica,
            replica,
            replica.timer,
            replica.timer,
            replica::millis,
            20_000,
            new SharedArchive(archive, Long.MAX_VALUE, cache),
            shard -> List.of("n1"));
    return new ReplicatedShard(0, replica, replica.shard.reader(), replica, context);
  }

  private long evictedId() {
    return replica.shard.reader().evictedId(ORDERS);
  }

  private void run(int seconds) throws InterruptedException {
    for (int i = 0; i < seconds; i += 10) {
      now = now.plusSeconds(10);
      node.step(stalledShard);
    }
  }
}

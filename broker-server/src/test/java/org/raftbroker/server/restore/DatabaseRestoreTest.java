package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.ratis.RatisLogFormat;
import org.raftbroker.raft.staging.Survivor;
import org.raftbroker.storage.ArchiveQuery;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.LostRange;

/** Scripted recoveries with features that {@link RecoveryPropertyTest} does not use. */
final class DatabaseRestoreTest implements InstantSource {
  private static final Subject ORDERS = new Subject("orders");

  private final AtomicLong nowMillis = new AtomicLong(1_800_000_000_000L);
  private final MemoryCatalog catalog = new MemoryCatalog(ARCHIVE_ID);
  private MemoryArchive archive = new MemoryArchive(ARCHIVE_ID, this::millis);
  @TempDir Path directory;
  private TieredNode node;

  @BeforeEach
  void start() throws Exception {
    node = open(newPath());
    node.setMap(TieredNode.FIRST_MAP.withId("first").withArchiveId(ARCHIVE_ID));
    run(60);
  }

  @AfterEach
  void stop() {
    node.close();
  }

  @Test
  void detectsARollbackWhoseNewEntriesHaveNoMessages() throws Exception {
    Path snapshot = node.copyDiskTo(newPath());
    IntStream.range(0, 5).forEach(i -> publish(0));
    run(60);
    node.close();

    node = open(snapshot);
    IntStream.range(0, 50).forEach(i -> node.of(ORDERS).apply(Command.reserveIds(ORDERS, 1)));
    run(5);

    assertThat(node.map().fence()).contains("rolled back");
  }

  @Test
  void detectsARollbackToBeforeASplit() throws Exception {
    Path snapshot = node.copyDiskTo(newPath());
    archive.setPosition(new LogPosition(3, 1, 1, millis(), OptionalLong.empty(), 0)).join();
    node.close();

    node = open(snapshot);
    run(5);

    assertThat(node.map().fence()).contains("shard 3", "rolled back");
  }

  @Test
  void aSubjectThatIsNewerThanTheSnapshotSurvivesTwoQuickRestores() throws Exception {
    restore(false);
    run(60);
    long id = publish(0);
    run(30);

    restore(false);
    run(5);
    restore(false);
    run(60);

    assertThat(node.lost()).isEmpty();
    assertThat(node.of(ORDERS).store().reader().firstId(ORDERS)).isEqualTo(id);
  }

  @Test
  void aMissingExpiringMessageIsLostOnlyIfTheArchiveIsBehind() throws Exception {
    MemoryArchive older = archive.copy(ARCHIVE_ID);
    publish(3_600);
    run(60);
    archive = older;
    restore(false);
    run(60);
    assertThat(node.lost()).containsExactly(new LostRange(ORDERS, 1, 1));
    node.of(ORDERS).apply(Command.skipLost(ORDERS, 1, 1));

    long id = publish(100);
    run(90);
    archive.of(ORDERS).remove(id);
    restore(false);
    run(60);

    assertThat(node.lost()).isEmpty();
  }

  @Test
  void aDrillDoesNotRequireMessagesThatTheOriginalMayDelete() throws Exception {
    publish(0);
    run(60);

    restore(true);

    assertThat(
            ArchiveQuery.from(node.of(ORDERS).store().reader(), ORDERS, 1, millis())
                .requires(1, millis()))
        .isFalse();
  }

  @Test
  void keepsPurgedMessagesThatABackupNeeds() throws Exception {
    publish(0);
    run(60);
    restore(false); // leaves the message only in the archive
    node.setMap(node.map().withBackupMillis(millis()));
    node.of(ORDERS).apply(Command.purgeSubject(ORDERS, 1));
    run(90);

    restore(false);
    run(90);

    assertThat(node.of(ORDERS).store().reader().firstId(ORDERS)).isEqualTo(2);
    assertThat(archive.of(ORDERS)).containsOnlyKeys(1L);
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(nowMillis.get());
  }

  private Path newPath() throws IOException {
    return Files.createTempDirectory(directory, null);
  }

  private TieredNode open(Path disk) {
    nowMillis.addAndGet(5_000);
    return new TieredNode(disk, new DatabaseTier(catalog, archive), Duration.ofHours(4), this);
  }

  private long publish(int expirationSeconds) {
    return node.of(ORDERS)
        .shard
        .publish(
            List.of(NewMessages.of(ORDERS, ByteString.EMPTY, expirationSeconds, Map.of(), null)))
        .join()
        .id(0);
  }

  private void run(int seconds) throws InterruptedException {
    for (int i = 0; i < seconds; i += 5) {
      nowMillis.addAndGet(5_000);
      node.step(-1);
    }
  }

  private void restore(boolean isDrill) throws IOException {
    node.close();
    nowMillis.addAndGet(30_000);
    var recovery =
        new ClusterRecovery(
            new RestoreConfig("", null, Optional.of(true), OptionalLong.empty(), isDrill),
            TieredNode.FIRST_MAP,
            "n1",
            new Survivor(directory, "test", 2, new RatisLogFormat()),
            new DatabaseTier(catalog, archive),
            this);
    node = open(TieredNode.stage(recovery, recovery.planForEmptyNodes(), newPath()));
  }
}

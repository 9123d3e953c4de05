package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;
import static org.raftbroker.server.restore.TieredNode.FIRST_MAP;
import static org.raftbroker.server.restore.TieredNode.LAYOUT;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.config.InMemory;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.ratis.RatisLogFormat;
import org.raftbroker.raft.staging.Survivor;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/**
 * Recovers a cluster three times in a row. Each time, the disk, the backup, the catalog and the
 * archive are independently absent, older, current or foreign, so any source can be newer than
 * another. Workers pass each job through three subjects in alternating shards, and publish before
 * they acknowledge.
 *
 * <p>Combinations in which no source can reveal a rollback are not drawn;
 * docs/operations/disaster-recovery.md lists them.
 */
final class RecoveryPropertyTest {
  private static final List<Subject> STAGES =
      List.of(in(0, "orders"), in(1, "invoices"), in(0, "receipts"));

  /** Receives conditional appends, which no worker handles. */
  private static final Subject EVENTS = in(1, "events");

  private static final int APPEND_MESSAGES = 3;

  private static final Group WORKERS =
      new Group(
          "workers",
          LogGroupSettings.newBuilder().addSubjects(">").build(),
          1,
          1,
          1,
          1,
          0,
          Progress.NONE);
  private static final long STEP_MILLIS = 5_000;

  /** Makes a frame large enough for the message log. */
  private static final String PADDING = " ".repeat(1_024);

  private enum Age {
    ABSENT,
    OLDER,
    CURRENT,
    FOREIGN
  }

  /** A published message. Its body is unique. */
  private record Message(
      Subject subject, long id, String body, long millis, @Nullable Message cause) {}

  /** All sources at one time, and the messages of the cluster's history up to then. */
  private record Moment(
      Path disk,
      Path backup,
      MemoryCatalog catalog,
      MemoryArchive archive,
      List<Message> history,
      List<Message> onDisk) {}

  @TempDir(factory = InMemory.class)
  Path directory;

  static LongStream fewSeeds() {
    return LongStream.rangeClosed(1, 4);
  }

  static LongStream manySeeds() {
    return LongStream.rangeClosed(5, 100);
  }

  @ParameterizedTest
  @MethodSource("fewSeeds")
  void recoveriesAreConsistent(long seed) throws Exception {
    new Run(seed).run();
  }

  @Tag("slow")
  @ParameterizedTest
  @MethodSource("manySeeds")
  void moreRecoveriesAreConsistent(long seed) throws Exception {
    new Run(seed).run();
  }

  private static Subject in(int shard, String name) {
    return Stream.iterate(name, last -> last + "x")
        .map(Subject::new)
        .filter(subject -> LAYOUT.shardOf(subject) == shard)
        .findFirst()
        .orElseThrow();
  }

  private final class Run implements InstantSource {
    private final SplittableRandom random;
    private final Duration localRetention;
    private final boolean removesSettled;
    private final List<String> story = new ArrayList<>();
    private final List<Moment> moments = new ArrayList<>();
    private final List<Message> published = new ArrayList<>();
    private final List<Long> appendedIds = new ArrayList<>(); // the last ID of each append
    private final Set<Message> skipped = new HashSet<>();
    private final AtomicLong nowMillis = new AtomicLong(1_800_000_000_000L);
    private final Path foreignBackup = newPath();
    private List<Message> history = new ArrayList<>();
    private MemoryCatalog catalog = new MemoryCatalog(ARCHIVE_ID);
    private MemoryArchive archive = new MemoryArchive(ARCHIVE_ID, this::millis);
    private TieredNode node;
    private boolean isStalledSinceCopy;
    private boolean usesMessageLog;

    Run(long seed) throws IOException {
      random = new SplittableRandom(seed);
      localRetention = Duration.ofSeconds(random.nextBoolean() ? 0 : 10_000);
      removesSettled = random.nextBoolean();
      node = new TieredNode(newPath(), new DatabaseTier(catalog, archive), localRetention, this);
    }

    @Override
    public Instant instant() {
      return Instant.ofEpochMilli(nowMillis.get());
    }

    private Path newPath() throws IOException {
      return Files.createTempDirectory(directory, null);
    }

    void run() throws Exception {
      try {
        node.setMap(FIRST_MAP.withId("first").withArchiveId(ARCHIVE_ID));
        node.shards.forEach(shard ->
            shard.apply(new Command.ReplaceGroup(WORKERS.name(), Group.NO_REVISION, WORKERS)));
        idle();
        node.backUp(node.copyDiskTo(newPath()), foreignBackup, FIRST_MAP.withId("foreign"));
        for (int disaster = 0; disaster < 3; disaster++) {
          for (int i = 0; i < 2; i++) {
            work(7);
            moments.add(copySources());
          }
          isStalledSinceCopy = random.nextBoolean();
          work(isStalledSinceCopy ? 0 : 7);
          recover(copySources(), disaster == 0);
        }
        work(0);
        assertThat(usesMessageLog).as("the message log is used").isTrue();
      } catch (AssertionError | RuntimeException | IOException e) {
        throw new AssertionError(e.getMessage() + " after " + story, e);
      } finally {
        node.close();
      }
    }

    private void step(int stalledShard) throws InterruptedException {
      nowMillis.addAndGet(STEP_MILLIS);
      node.step(stalledShard);
      assertThat(archive.overwritten).as("overwritten bodies").isEmpty();
    }

    private void idle() throws InterruptedException {
      for (int i = 0; i < 14; i++) {
        step(-1);
      }
    }

    /**
     * Works for long enough that both databases advance. One shard's archiver may stall from a step
     * on.
     */
    private void work(int stallStep) throws InterruptedException {
      int stalledShard = random.nextInt(4);
      int steps = random.nextInt(8, 20);
      for (int i = 0; i < steps; i++) {
        publish(STAGES.get(0), null);
        appendedIds.add(appendEvents(lastEventId()).id(0));
        assertThat(appendedIds)
            .as("the last IDs of the appends")
            .allMatch(id -> id > 0)
            .doesNotHaveDuplicates();
        for (Message job : List.copyOf(history)) {
          if (STAGES.indexOf(job.subject) < 2 && !isSettled(job)) {
            if (random.nextInt(5) == 0) {
              break;
            }
            handle(job);
          }
        }
        step(i < stallStep ? -1 : stalledShard);
      }
    }

    private void handle(Message job) {
      if (!skipped.contains(job)) {
        publish(STAGES.get(STAGES.indexOf(job.subject) + 1), job);
      }
      TestShard shard = node.of(job.subject);
      long firstId = reader(job).cursor(WORKERS, job.subject).lowWatermark();
      // As the dispatcher does, first pass the IDs that have no message.
      List<Step> steps =
          firstId < job.id
              ? List.of(
                  Step.skip(job.subject, firstId, job.id - 1), Step.ack(job.subject, job.id, 1))
              : List.of(Step.ack(job.subject, job.id, 1));
      shard.apply(new Command.AdvanceGroup(WORKERS.name(), WORKERS.epoch(), steps));
      assertThat(isSettled(job)).as("%s is acknowledged", job).isTrue();
      if (removesSettled) {
        shard.apply(Command.purgeSubject(job.subject, job.id));
      }
    }

    private long append(Subject subject, String body) {
      return node.of(subject)
          .shard
          .publish(
              List.of(NewMessages.of(subject, ByteString.copyFromUtf8(body), 0, Map.of(), null)))
          .join()
          .id(0);
    }

    private void publish(Subject subject, @Nullable Message cause) {
      long millis = nowMillis.addAndGet(random.nextInt(3));
      String body = "m" + published.size() + (published.size() % 2 == 0 ? "" : PADDING);
      ShardReader store = node.of(subject).store().reader();
      JournalPosition start = store.journalEnd();
      var message = new Message(subject, append(subject, body), body, millis, cause);
      JournalPage page = store.journal(start, SubjectPattern.of(">"), store.split().range(), 1);
      usesMessageLog |= page != null && !store.prefetch(page.ranges()).isEmpty();
      assertThat(
              published.stream().filter(old -> old.subject.equals(subject) && old.id == message.id))
          .as("messages with the same ID")
          .isEmpty();
      published.add(message);
      history.add(message);
    }

    private Outcome appendEvents(long expectedLastId) {
      var rest = Collections.nCopies(APPEND_MESSAGES - 1, new Content(ByteString.EMPTY, Map.of()));
      var first = NewMessages.of(EVENTS, ByteString.EMPTY, 0, Map.of(), null, expectedLastId, 0);
      return node.of(EVENTS).shard.publish(List.of(first.followedBy(rest))).join();
    }

    private long lastEventId() {
      SubjectState state = node.of(EVENTS).store().reader().subject(EVENTS);
      return state == null ? 0 : state.head().messageId();
    }

    /** Checks that the stream ends between appends, and that a writer notices a lost append. */
    private void checkAppends() {
      node.of(EVENTS).apply(Command.raiseLevel(FeatureLevel.supported()));
      long lastId = lastEventId();
      assertThat(lastId == 0 || appendedIds.contains(lastId))
          .as("%s ends an append", lastId)
          .isTrue();
      for (long lostId : appendedIds.stream().filter(id -> id > lastId).toList()) {
        assertThat(appendEvents(lostId).unexpectedHead(0))
            .as("the conflict after %s", lostId)
            .hasValue(lastId);
      }
    }

    private ShardReader reader(Message message) {
      return node.of(message.subject).store().reader();
    }

    private boolean isRemoved(Message message) {
      return message.id < reader(message).firstId(message.subject);
    }

    private boolean isSettled(Message job) {
      return isRemoved(job) || reader(job).cursor(WORKERS, job.subject).unsettled(job.id) == null;
    }

    private Moment copySources() throws IOException {
      var moment =
          new Moment(
              node.copyDiskTo(newPath()),
              newPath(),
              catalog.copy(ARCHIVE_ID),
              archive.copy(ARCHIVE_ID),
              List.copyOf(history),
              history.stream()
                  .filter(one -> reader(one).message(one.subject, one.id) != null)
                  .toList());
      node.backUp(moment.disk, moment.backup, node.map());
      nowMillis.incrementAndGet();
      node.setMap(node.map().withBackupMillis(millis()));
      return moment;
    }

    private Age drawAge() {
      return List.of(Age.ABSENT, Age.OLDER, Age.OLDER, Age.CURRENT, Age.CURRENT, Age.FOREIGN)
          .get(random.nextInt(6));
    }

    /**
     * Returns the source's moment. For a foreign source, this is what the operator replaces it
     * with.
     */
    private Moment draw(Age age, Moment now) {
      return age == Age.OLDER ? moments.get(random.nextInt(moments.size())) : now;
    }

    private void recover(Moment now, boolean isFirst) throws Exception {
      Age diskAge = random.nextBoolean() ? Age.ABSENT : drawAge();
      Age catalogAge = random.nextBoolean() ? Age.CURRENT : drawAge();
      boolean needsWitness = (!isFirst || diskAge == Age.OLDER) && catalogAge != Age.CURRENT;
      Age archiveAge = needsWitness ? Age.CURRENT : drawAge();
      Age backupAge = drawAge();
      Moment inCatalog = draw(catalogAge, now);
      Moment inArchive = draw(archiveAge, now);
      Moment inBackup = draw(backupAge == Age.CURRENT ? Age.CURRENT : Age.OLDER, now);
      story.add(
          "disk %s, backup %s %s, catalog %s %s, archive %s %s"
              .formatted(
                  diskAge,
                  backupAge,
                  moments.indexOf(inBackup),
                  catalogAge,
                  moments.indexOf(inCatalog),
                  archiveAge,
                  moments.indexOf(inArchive)));
      nowMillis.addAndGet(30_000);
      catalog =
          catalogAge == Age.ABSENT
              ? new MemoryCatalog(ARCHIVE_ID)
              : inCatalog.catalog.copy(ARCHIVE_ID);
      archive =
          archiveAge == Age.ABSENT
              ? new MemoryArchive(ARCHIVE_ID, this::millis)
              : inArchive.archive.copy(ARCHIVE_ID);

      if (diskAge == Age.FOREIGN) {
        assertKeepsOffForeignDatabases(now.disk);
      }
      if (diskAge == Age.CURRENT) {
        start(now.disk);
        check();
        return;
      }
      if (diskAge == Age.OLDER) {
        assertFenced(draw(diskAge, now).disk);
      }

      String from =
          backupAge == Age.ABSENT && catalogAge != Age.ABSENT ? "" : inBackup.backup.toString();
      if (catalogAge == Age.FOREIGN) {
        assertStops(from, new DatabaseTier(catalog.copy("foreign"), archive));
      }
      if (archiveAge == Age.FOREIGN && catalogAge != Age.ABSENT) {
        assertStops(from, new DatabaseTier(catalog, archive.copy("foreign")));
      }
      if (backupAge == Age.FOREIGN && catalogAge != Age.ABSENT) {
        assertStops(foreignBackup.toString(), new DatabaseTier(catalog, archive));
      }

      ClusterRecovery recovery =
          recovery(from, null, from.isEmpty() ? true : null, new DatabaseTier(catalog, archive));
      boolean isAutomatic = true;
      try {
        var _ = recovery.planForEmptyNodes();
      } catch (IOException stop) {
        assertThat(stop).hasMessageContaining("to accept the loss");
        story.add("stops");
        isAutomatic = false;
        boolean choosesBackup =
            catalogAge == Age.ABSENT || (!from.isEmpty() && random.nextBoolean());
        recovery =
            recovery(
                choosesBackup ? from : "",
                choosesBackup ? null : instant(),
                !choosesBackup,
                new DatabaseTier(catalog, archive));
      }
      RecoveryPlan plan = recovery.planForEmptyNodes();
      restore(recovery, plan, inBackup, inCatalog);
      if (isAutomatic && !from.isEmpty() && inBackup.equals(now)) {
        assertThat(history).as("the backup had everything").containsAll(now.history);
      }
      if (isAutomatic
          && !isStalledSinceCopy
          && catalogAge == Age.CURRENT
          && archiveAge == Age.CURRENT) {
        assertThat(history).as("the databases were intact").containsAll(moments.getLast().history);
      }
      List<Message> lost = check();
      if (isAutomatic && !from.isEmpty() && inCatalog.equals(now)) {
        assertThat(lost)
            .as("lost, although the backup had them")
            .noneMatch(inBackup.onDisk::contains);
      }
    }

    private ClusterRecovery recovery(
        String from,
        @Nullable Instant until,
        @Nullable Boolean fromDatabases,
        DatabaseTier databases) {
      return new ClusterRecovery(
          new RestoreConfig(
              from, until, Optional.ofNullable(fromDatabases), OptionalLong.empty(), false),
          FIRST_MAP,
          "n1",
          new Survivor(directory, "test", 2, new RatisLogFormat()),
          databases,
          this);
    }

    private void assertStops(String from, DatabaseTier databases) {
      assertThatThrownBy(recovery(from, null, true, databases)::planForEmptyNodes)
          .hasMessageMatching(".*(foreign|different clusters).*");
    }

    private void restore(
        ClusterRecovery recovery, RecoveryPlan plan, Moment inBackup, Moment inCatalog)
        throws IOException {
      story.add(plan.getShards(0).getSource() + "+" + plan.getShards(1).getSource());
      start(TieredNode.stage(recovery, plan, newPath()));
      node.setMap(node.map().withId("cluster-" + millis()));
      history = new ArrayList<>();
      for (Message message : published) {
        ShardRecovery source = plan.getShards(LAYOUT.shardOf(message.subject));
        if ((source.getSource() == Source.BACKUP ? inBackup : inCatalog)
            .history.contains(message)) {
          if (message.id <= reader(message).head(message.subject)
              && (isRemoved(message) || !reader(message).isReserved(message.subject, message.id))) {
            history.add(message);
          } else {
            assertThat(message.millis)
                .as("time of unrestored %s", message)
                .isGreaterThan(source.getPointMillis());
          }
        }
      }
    }

    private void start(Path disk) throws IOException {
      start(disk, new DatabaseTier(catalog, archive));
    }

    private void start(Path disk, DatabaseTier databases) throws IOException {
      Path copy = newPath();
      try (var stores = new RocksStores(StoreConfig.DEFAULT, 2)) {
        for (String shard : List.of("0", "1")) {
          stores.restore(disk.resolve(shard), copy.resolve(shard));
        }
      }
      node.close();
      nowMillis.addAndGet(STEP_MILLIS);
      node = new TieredNode(copy, databases, localRetention, this);
    }

    private void assertKeepsOffForeignDatabases(Path disk) throws Exception {
      start(disk, new DatabaseTier(catalog.copy("foreign"), archive.copy("foreign")));
      node.history.step();
      assertThat(node.history.condition()).as("a wrong setting does not fence").isEmpty();
      assertThatThrownBy(() -> node.history.mayWrite(0)).hasMessageContaining("foreign");
    }

    private void assertFenced(Path olderDisk) throws Exception {
      start(olderDisk);
      assertRejectsPublishes();
      if (random.nextBoolean()) {
        story.add("the log overtakes the databases while they are down");
        setDown(true);
        node.history.step();
        for (int i = random.nextInt(400); i > 0; i--) {
          STAGES.forEach(subject -> append(subject, "undetectable"));
        }
        setDown(false);
      }
      idle();
      assertRejectsPublishes();

      start(node.copyDiskTo(newPath()));
      setDown(true);
      idle();
      assertRejectsPublishes();
      setDown(false);
    }

    private void setDown(boolean isDown) {
      catalog.isDown = isDown;
      archive.isDown = isDown;
    }

    private void assertRejectsPublishes() {
      assertThat(node.history.condition()).as("why the rolled-back node is not ready").isPresent();
      STAGES.forEach(subject ->
          assertThatThrownBy(() -> append(subject, "rejected"))
              .hasCauseInstanceOf(BrokerException.class));
    }

    /**
     * Checks the recovered cluster, and returns the lost messages, which an operator then skips.
     */
    private List<Message> check() throws InterruptedException {
      idle();
      assertThat(node.history.condition()).isEmpty();
      checkAppends();
      List<Message> lost = new ArrayList<>();
      for (Message message : history) {
        if (isSettled(message) && !skipped.contains(message)) {
          assertThat(history.stream().anyMatch(result -> message.equals(result.cause)))
              .as("settled %s has a result", message)
              .isTrue();
        }
        EvictedRange range = reader(message).evictedRange(message.subject, message.id);
        if (!isRemoved(message) && (range == null || !range.isSkipped())) {
          StoredMessage stored =
              message.id > reader(message).evictedId(message.subject)
                  ? reader(message).message(message.subject, message.id)
                  : range == null ? null : archive.of(message.subject).get(message.id);
          if (stored == null) {
            lost.add(message);
          } else {
            assertThat(MessageFrame.decode(stored.frame()).getBody().toStringUtf8())
                .isEqualTo(message.body);
          }
        }
      }
      assertThat(
              node.lost().stream()
                  .filter(range -> !range.subject().equals(EVENTS))
                  .flatMap(range ->
                      LongStream.rangeClosed(range.fromId(), range.toId())
                          .limit(1_000)
                          .mapToObj(id -> range.subject() + "#" + id)))
          .as("reported loss")
          .containsExactlyInAnyOrderElementsOf(
              lost.stream().map(message -> message.subject + "#" + message.id).toList());
      node.lost()
          .forEach(range ->
              node.of(range.subject())
                  .apply(Command.skipLost(range.subject(), range.fromId(), range.toId())));
      skipped.addAll(lost);
      idle();
      return lost;
    }
  }
}

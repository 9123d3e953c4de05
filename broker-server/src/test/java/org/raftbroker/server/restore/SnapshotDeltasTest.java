package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.server.restore.TieredNode.ARCHIVE_ID;
import static org.raftbroker.server.restore.TieredNode.LAYOUT;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.proto.log.LogMetadataPage.Row;
import org.raftbroker.proto.log.LogMetadataPage.SubjectRow;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.RecoveryTables.Snapshot;
import org.raftbroker.storage.ShardReader;

/** Compares the snapshots that consist of a base and deltas with scans of shard 0. */
final class SnapshotDeltasTest {
  private static final List<Subject> SUBJECTS = subjects(3);

  private volatile Instant now = Instant.parse("2030-01-01T00:00:00Z");
  private final MemoryCatalog catalog = new MemoryCatalog(ARCHIVE_ID);
  private final MemoryArchive archive = new MemoryArchive(ARCHIVE_ID, () -> now.toEpochMilli());
  private final Path directory;
  private final TieredNode node;
  private final TestShard shard;
  private final ShardReader reader;
  private long identity;

  /** What a restore loads, in any order. */
  private record Metadata(List<Long> epochs, Set<Row> rows, Set<SubjectRow> subjects) {
    static Metadata of(List<LogMetadataPage> pages) {
      var all = new Metadata(new ArrayList<>(), new HashSet<>(), new HashSet<>());
      for (LogMetadataPage page : pages) {
        page.getGroupsList().stream().map(LogGroup::getEpoch).forEach(all.epochs::add);
        all.rows.addAll(page.getRowsList());
        page.getSubjectsList().stream()
            .filter(row -> row.getFirstId() != 0)
            .forEach(row -> all.subjects.add(row.toBuilder().clearKnownToId().build()));
      }
      return all;
    }

    Metadata groupsOnly() {
      return new Metadata(epochs, rows, Set.of());
    }
  }

  SnapshotDeltasTest(@TempDir Path directory) {
    this.directory = directory;

    node = new TieredNode(directory, new DatabaseTier(catalog, archive), Duration.ZERO, () -> now);
    node.setMap(TieredNode.FIRST_MAP.withId("first").withArchiveId(ARCHIVE_ID));
    shard = node.shards.get(0);
    reader = shard.store().reader();
  }

  @AfterEach
  void close() {
    node.close();
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3})
  void everySnapshotIsAStateThatTheShardHad(long seed) throws Exception {
    Random random = new Random(seed);
    run(60);
    Set<Metadata> states = new HashSet<>(Set.of(scanned().groupsOnly()));
    Set<Row> savedRows = new HashSet<>();
    Set<Long> bases = new HashSet<>();

    for (int i = 0; i < 150; i++) {
      var readsLeft = new AtomicInteger(1 + random.nextInt(60));
      Runnable work =
          () -> {
            for (int changes = random.nextInt(20); changes > 0; changes--) {
              change(random);
              states.add(scanned().groupsOnly());
            }
          };
      if (random.nextInt(25) == 0) {
        shard.elect();
      }
      node.afterSnapshotRead(
          shard,
          () -> {
            if (readsLeft.decrementAndGet() == 0) {
              work.run();
            }
          });
      work.run();
      run(5);

      if (i % 3 == 0) {
        Metadata saved = saved();
        assertThat(states.contains(saved.groupsOnly())).as("step %s: %s", i, saved).isTrue();
        savedRows.addAll(saved.rows);
        bases.add(snapshot().baseId());
      }
    }

    node.afterSnapshotRead(shard, () -> {});
    run(120);
    assertThat(saved()).isEqualTo(scanned());
    assertThat(bases).hasSizeGreaterThan(1);
    assertThat(savedRows)
        .anyMatch(Row::hasTimer)
        .anyMatch(Row::getResent)
        .anyMatch(row -> row.hasDeadLetter() && !row.getResent());
  }

  /** Regression test: one change rewrote a page of about a thousand subjects. */
  @Test
  void writesAndReadsFollowTheChangesAndNotTheSubjects() throws Exception {
    run(60);
    List<Subject> many = subjects(2_000);
    shard.publish(many.stream().map(Subject::name));
    run(120);
    long before = catalog.writtenBytes;
    var reads = new AtomicInteger();
    shard.afterRead = reads::incrementAndGet;

    run(20);
    assertThat(catalog.writtenBytes).as("written while idle").isEqualTo(before);
    shard.publish(Stream.of(many.get(700).name()));
    run(80);

    assertThat(catalog.writtenBytes - before).isBetween(1L, 200L);
    assertThat(reads).hasValueLessThan(many.size());
    assertThat(saved()).isEqualTo(scanned());
  }

  @Test
  void scansAgainIfTheChangesOutgrowTheirMemory() throws Exception {
    run(60);
    replaceGroup(++identity);
    shard.publish(Stream.of(SUBJECTS.get(0).name()));
    run(60);
    long baseId = snapshot().baseId();

    advance(deadLetter(SUBJECTS.get(0), Cursor.Open.untried(1), TieredNode.SNAPSHOT_HEAP_BYTES));
    run(60);

    assertThat(snapshot().baseId()).isNotEqualTo(baseId);
    assertThat(saved()).isEqualTo(scanned());
  }

  /** Regression test: even a tiny base kept a dropped body for half of the deletion deadline. */
  @ParameterizedTest
  @CsvSource({"10, 0", "200000, 200"})
  void erasesADroppedDeadLetterAfterATimeThatFollowsTheSizeOfTheBase(int bodyBytes, int seconds)
      throws Exception {
    run(60);
    replaceGroup(++identity);
    shard.publish(Stream.of(SUBJECTS.get(0).name()));
    advance(deadLetter(SUBJECTS.get(0), Cursor.Open.untried(1), bodyBytes));
    shard.elect();
    run(60);
    long baseId = snapshot().baseId();

    advance(Step.of(Step.Kind.DROP, SUBJECTS.get(0), 1));
    run(seconds / 2);
    assertThat(snapshot().baseId()).isEqualTo(baseId);
    run(seconds / 2 + 20);

    assertThat(snapshot().baseId()).isNotEqualTo(baseId);
  }

  /** Regression test: snapshots stopped if the user was not allowed to repeat the migration. */
  @Test
  void savesFullSnapshotsWhileTheCatalogLacksTheMigration() throws Exception {
    catalog.supportsDeltas = false;

    run(60);

    assertThat(snapshot().baseId()).isZero();
    assertThat(node.snapshots.needsMigration()).isTrue();
  }

  /** Regression test: each restart or election made an old snapshot look new. */
  @Test
  void newLeaderReportsAnOldSnapshotAtItsFirstFailure() throws Exception {
    run(60);
    catalog.failsToSave = true;
    now = now.plusSeconds(600);

    try (var restarted =
        new TieredNode(
            node.copyDiskTo(Files.createTempDirectory(directory, null)),
            new DatabaseTier(catalog, archive),
            Duration.ZERO,
            () -> now)) {
      for (int i = 0; i < 10; i++) {
        now = now.plusSeconds(5);
        restarted.step(-1);
      }

      assertThat(restarted.tasks.problems())
          .anyMatch(problem -> problem.matches(".*shard 0 is overdue.* for 6.. s.*"));
    }
  }

  /** Regression test: the successful steps between the failed saves hid the failures. */
  @Test
  void reportsSnapshotsThatCannotBeSaved() throws Exception {
    run(300);
    assertThat(node.tasks.problems()).isEmpty();

    catalog.failsToSave = true;
    run(150);
    assertThat(node.tasks.problems())
        .isNotEmpty()
        .allMatch(problem -> problem.matches(".*metadata-snapshot.* is overdue.*cannot save"));

    catalog.failsToSave = false;
    run(30);
    assertThat(node.tasks.problems()).isEmpty();
  }

  /** Regression test: a node reported its last failure as a leader for as long as it followed. */
  @ParameterizedTest
  @ValueSource(ints = {5, 10, 15})
  void formerLeaderStopsReportingItsLastFailure(int failingSeconds) throws Exception {
    run(60);
    catalog.failsToSave = true;
    run(failingSeconds);

    node.shards.forEach(TestShard::stepDown);
    run(300);

    assertThat(node.tasks.problems()).isEmpty();
  }

  private static List<Subject> subjects(int count) {
    return Stream.iterate(0, n -> n + 1)
        .map(n -> new Subject("jobs." + n))
        .filter(subject -> LAYOUT.shardOf(subject) == 0)
        .limit(count)
        .toList();
  }

  private void change(Random random) {
    Subject subject = SUBJECTS.get(random.nextInt(SUBJECTS.size()));
    Group group = reader.groups("", 1).stream().findAny().orElse(null);
    int kind = random.nextInt(60);
    if (group == null || kind == 0) {
      replaceGroup(group == null ? ++identity : group.id());
    } else if (kind == 1 && random.nextInt(3) == 0) {
      shard.apply(new Command.ReplaceGroup("g", group.revision(), null));
    } else if (kind == 2) {
      shard.apply(Command.purgeSubject(subject, random.nextLong(reader.head(subject) + 1)));
    } else if (kind < 20) {
      long delayMillis = kind < 8 ? 3_600_000 : 0;
      shard
          .shard
          .publish(
              List.of(
                  NewMessages.of(
                      subject,
                      ByteString.EMPTY,
                      0,
                      Map.of(),
                      null,
                      NewMessage.ANY_HEAD,
                      delayMillis)))
          .join();
    } else if (kind < 28) {
      for (LogDeadLetter letter : reader.deadLetters(group, "", 0, 1)) {
        Subject its = new Subject(letter.getSubject());
        advance(
            kind < 25
                ? Step.resend(its, letter.getId(), 0)
                : Step.of(Step.Kind.DROP, its, letter.getId()));
      }
    } else {
      List<Cursor.Open> open = reader.unsettled(group, subject, 1, 5);
      long nextId = reader.cursor(group, subject).lowWatermark() + random.nextInt(8);
      Cursor.Open one =
          open.isEmpty() || random.nextBoolean()
              ? Cursor.Open.untried(nextId)
              : open.get(random.nextInt(open.size()));
      long laterMillis = now.toEpochMilli() + 60_000;
      advance(
          switch (random.nextInt(30) / 4) {
            case 0 -> deadLetter(subject, one, 3);
            case 1 -> Step.retry(subject, one.id(), one.failures() + 1, laterMillis, "failed");
            case 2 -> Step.defer(subject, one.id(), laterMillis);
            case 3 -> Step.resume(subject, one.id(), one.failures() + 1);
            case 7 -> Step.of(Step.Kind.SEEK, subject, Math.max(1, one.id() - 3));
            default -> Step.ack(subject, one.id(), one.failures() + 1);
          });
    }
  }

  /** Creates the group, or seeks it to the start if it exists. */
  private void replaceGroup(long id) {
    var settings = LogGroupSettings.newBuilder().addSubjects("jobs.>").setUnordered(true).build();
    long revision = Group.revisionOf(reader.groups("", 1).stream().findAny().orElse(null));
    shard.apply(
        new Command.ReplaceGroup(
            "g",
            revision,
            new Group("g", settings, id, ++identity, ++identity, 1, 0, Progress.NONE)));
  }

  private static Step deadLetter(Subject subject, Cursor.Open message, int bodyBytes) {
    return Step.deadLetter(
        LogDeadLetter.newBuilder()
            .setSubject(subject.name())
            .setId(message.id())
            .setAttempts(message.failures() + 1)
            .setBody(ByteString.copyFrom(new byte[bodyBytes]))
            .build());
  }

  private void advance(Step step) {
    shard.apply(new Command.AdvanceGroup("g", reader.groups("", 1).get(0).epoch(), List.of(step)));
  }

  private Snapshot snapshot() {
    return catalog.snapshots().stream()
        .filter(one -> one.range().number() == 0)
        .findAny()
        .orElseThrow();
  }

  private Metadata saved() throws IOException {
    Path file = Files.createTempFile(directory, "snapshot", "");
    SnapshotReader.download(catalog, snapshot(), file);
    List<LogMetadataPage> pages = new ArrayList<>();
    try (InputStream in = Files.newInputStream(file)) {
      while (in.available() > 0) {
        pages.add(LogMetadataPage.parseDelimitedFrom(in));
      }
    }
    return Metadata.of(pages);
  }

  private Metadata scanned() {
    List<LogMetadataPage> pages = new ArrayList<>();
    MetadataPages.read(reader, pages::add);
    return Metadata.of(pages);
  }

  private void run(int seconds) throws InterruptedException {
    for (int i = 0; i < seconds; i += 5) {
      now = now.plusSeconds(5);
      node.step(-1);
    }
  }
}

package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.config.InMemory;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.RandomCommands;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.storage.rocksdb.StoreRows;

/**
 * Checks that a replica matches the state and responses that the {@link ShardModel} predicts, for
 * any order of appends, reserves, expiries, evictions, snapshots, restarts and replays. Submissions
 * may arrive twice, early or late, and clocks may jump.
 */
final class ApplyPropertyTest {
  private static final int SEEDS = Boolean.getBoolean("tests.thorough") ? 500 : 60;

  @TempDir(factory = InMemory.class)
  Path directory;

  private final AtomicInteger directories = new AtomicInteger();
  private final Set<Boolean> tieredWithMessageLog = new HashSet<>();

  @Test
  void randomInterleavingsMatchReferenceModel() {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1)) {
      RandomCommands.forEachSeed(
          SEEDS, random -> check(stores, FeatureLevel.supported(), random, Applier::apply));
    }

    assertThat(tieredWithMessageLog)
        .as("the message log is used with and without an archive")
        .containsOnly(true, false);
  }

  @ParameterizedTest
  @MethodSource("earlierLevels")
  void earlierLevelMatchesReferenceModel(int level) {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1)) {
      RandomCommands.forEachSeed(SEEDS / 5, random -> check(stores, level, random, Applier::apply));
    }
  }

  static IntStream earlierLevels() {
    return IntStream.range(FeatureLevel.FIRST, FeatureLevel.supported());
  }

  @Test
  void checkerDetectsUnwrittenReservedRange() {
    assertIsFound(c -> copy(c, c.timeMillis(), List.of(), false, true));
  }

  @Test
  void checkerDetectsTimeGoingBackwards() {
    assertIsFound((view, entry) -> {
      Applied right = Applier.apply(view, entry);
      Changes c = right.changes();
      return new Applied(
          copy(c, entry.leaderTimeMillis(), c.reserved(), false, true), right.outcomes());
    });
  }

  @Test
  void checkerDetectsLostSession() {
    assertIsFound(c -> copy(c, c.timeMillis(), c.reserved(), true, true));
  }

  @Test
  void checkerDetectsRetainedExpiredMessage() {
    assertIsFound(c -> copy(c, c.timeMillis(), c.reserved(), false, false));
  }

  @Test
  void checkerDetectsUnwrittenSettings() {
    assertIsFound(c -> copy(c, c.timeMillis(), c.reserved(), false, true, Changes.Kept.NONE));
  }

  @Test
  void checkerDetectsMissedRemoval() {
    assertIsFound(c -> {
      Changes.Kept all = c.kept();
      return copy(
          c,
          c.timeMillis(),
          c.reserved(),
          false,
          true,
          new Changes.Kept(
              all.settings(),
              all.marks(),
              Map.of(),
              all.removed(),
              all.aging(),
              all.forgotten(),
              all.policies()));
    });
  }

  @Test
  void checkerDetectsOffByOneOutcome() {
    assertIsFound((view, entry) -> {
      Applied right = Applier.apply(view, entry);
      List<Outcome> wrong = new ArrayList<>();
      for (Outcome outcome : right.outcomes()) {
        wrong.add(
            outcome.size() < 3
                ? outcome
                : new Outcome(
                    new long[] {outcome.id(0) + 1, outcome.id(1), outcome.id(2)}, new int[0]));
      }
      return new Applied(right.changes(), wrong);
    });
  }

  private void assertIsFound(UnaryOperator<Changes> mutation) {
    assertIsFound((view, entry) -> {
      Applied right = Applier.apply(view, entry);
      return new Applied(mutation.apply(right.changes()), right.outcomes());
    });
  }

  private void assertIsFound(BiFunction<ShardView, Entry, Applied> brokenRule) {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1)) {
      assertThatThrownBy(() ->
              RandomCommands.forEachSeed(
                  SEEDS, random -> check(stores, FeatureLevel.supported(), random, brokenRule)))
          .isInstanceOf(AssertionError.class)
          .hasMessageContaining("failed with seed");
    }
  }

  private static Changes copy(
      Changes right,
      long timeMillis,
      List<Changes.ReservedRange> reserved,
      boolean withoutOrigins,
      boolean withExpired) {
    return copy(right, timeMillis, reserved, withoutOrigins, withExpired, right.kept());
  }

  private static Changes copy(
      Changes right,
      long timeMillis,
      List<Changes.ReservedRange> reserved,
      boolean withoutOrigins,
      boolean withExpired,
      Changes.Kept retention) {
    return new Changes(
        right.term(),
        right.logIndex(),
        timeMillis,
        right.level(),
        right.subjects(),
        right.messages(),
        reserved,
        withoutOrigins ? Map.of() : right.origins(),
        right.forgottenOrigins(),
        right.keys(),
        withExpired ? right.expiredMessages() : List.of(),
        right.expiredKeys(),
        right.archive(),
        right.backlog(),
        right.archived(),
        retention,
        right.tier(),
        right.clusterMap(),
        right.groups(),
        null);
  }

  private void check(
      RocksStores stores, int level, Random random, BiFunction<ShardView, Entry, Applied> rule) {
    ShardModel model = new ShardModel();
    List<byte[]> log = new ArrayList<>();
    List<List<Outcome>> responses = new ArrayList<>();
    Path home = newDirectory();
    Path snapshot = null;
    long clock = 1_000_000;
    RocksShardStore store = stores.open(home);
    try {
      // Use all bits, because consecutive seeds produce similar leading bits.
      if (Long.bitCount(random.nextLong()) % 2 == 0) {
        appendEntry(store, model, log, responses, rule, clock, alone(Command.openArchive(1)));
      }
      appendEntry(store, model, log, responses, rule, clock, alone(Command.raiseLevel(level)));
      List<Command> evictions = new ArrayList<>();
      for (int step = 0; step < 60; step++) {
        if (model.isTiered() && random.nextBoolean()) {
          // Sometimes commit an earlier proposal, which is a duplicate or out of date.
          evictions.add(0, eviction(store.reader(), random));
          int age = random.nextInt(3) == 0 ? random.nextInt(Math.min(4, evictions.size())) : 0;
          appendEntry(store, model, log, responses, rule, clock, alone(evictions.get(age)));
        }
        switch (random.nextInt(25)) {
          case 0 -> {
            snapshot = newDirectory();
            store.checkpoint(snapshot);
          }
          case 1 -> {
            // Restart, and replay the log from an earlier point.
            store.close();
            if (snapshot != null && random.nextBoolean()) {
              // Start again from a snapshot.
              home = newDirectory();
              restore(stores, snapshot, home);
            }
            store = stores.open(home);
            replay(store, log, responses, random.nextInt(log.size() + 1), rule);
            model.assertHeldBy(store, RandomCommands.SUBJECTS);
          }
          default -> {
            clock += jump(random);
            appendEntry(store, model, log, responses, rule, clock, submissions(model, random));
          }
        }
      }
      model.assertHeldBy(store, RandomCommands.SUBJECTS);
      if (StoreRows.usesMessageLog(store)) {
        tieredWithMessageLog.add(model.isTiered());
      }
    } finally {
      store.close();
    }
  }

  /** Returns an eviction that may leave a gap or include unarchived messages. */
  private static Command eviction(ShardReader reader, Random random) {
    Subject subject = RandomCommands.SUBJECTS.get(random.nextInt(RandomCommands.SUBJECTS.size()));
    long fromId =
        Math.max(reader.firstId(subject), reader.evictedId(subject) + 1)
            + (random.nextInt(8) == 0 ? 1 : 0);
    long toId = fromId + random.nextInt(8);
    return Command.evict(
        subject,
        fromId,
        toId,
        EvictedRange.of(
            reader.read(subject, fromId, Integer.MAX_VALUE).stream()
                .filter(message -> message.id() <= toId)
                .toList()));
  }

  private static List<Submission> alone(Command command) {
    return List.of(new Submission(Submission.NO_ORIGIN, 0, command));
  }

  private static void appendEntry(
      RocksShardStore store,
      ShardModel model,
      List<byte[]> log,
      List<List<Outcome>> responses,
      BiFunction<ShardView, Entry, Applied> rule,
      long clock,
      List<Submission> submissions) {
    byte[] bytes = CommandCodec.encodeEntry(clock, submissions);
    Entry entry = CommandCodec.decodeEntry(1, log.size(), ByteBuffer.wrap(bytes));
    List<Outcome> expected = model.apply(entry);
    log.add(bytes);
    responses.add(expected);
    assertThat(apply(store, entry, rule)).as("answers of %s", entry).isEqualTo(expected);
  }

  private static void replay(
      RocksShardStore store,
      List<byte[]> log,
      List<List<Outcome>> responses,
      int from,
      BiFunction<ShardView, Entry, Applied> rule) {
    // Replay from no later than the store's next entry, because a real log has no gap after the
    // applied index.
    for (int i = (int) Math.min(from, store.appliedIndex() + 1); i < log.size(); i++) {
      if (i > store.appliedIndex()) {
        Entry entry = CommandCodec.decodeEntry(1, i, ByteBuffer.wrap(log.get(i)));
        assertThat(apply(store, entry, rule)).isEqualTo(responses.get(i));
      }
    }
    assertThat(store.appliedIndex()).isEqualTo(log.size() - 1L);
  }

  private static List<Outcome> apply(
      RocksShardStore store, Entry entry, BiFunction<ShardView, Entry, Applied> rule) {
    Applied applied = rule.apply(store.view(), entry);
    store.write(applied.changes());
    return applied.outcomes();
  }

  /**
   * Returns a clock adjustment: usually a small step forward, but sometimes a step back or a jump
   * of hours.
   */
  private static long jump(Random random) {
    return switch (random.nextInt(12)) {
      case 0 -> -random.nextInt(20_000);
      case 1, 2, 3 -> random.nextInt(60_000);
      case 4 -> random.nextInt(4) == 0 ? 3_700_000 : 0;
      default -> random.nextInt(2_000);
    };
  }

  private static List<Submission> submissions(ShardModel model, Random random) {
    RandomCommands commands = new RandomCommands(random);
    List<Submission> submissions = new ArrayList<>();
    for (int left = 1 + random.nextInt(4); left > 0; left--) {
      long origin = random.nextInt(4); // origin 0 disables deduplication
      long sequence = model.nextSequence(origin);
      switch (random.nextInt(6)) {
        case 0 -> sequence -= random.nextInt(12); // a duplicate, possibly outside the window
        case 1 -> sequence += random.nextInt(3); // sometimes out of order
        default -> {}
      }
      submissions.add(new Submission(origin, sequence, commands.command()));
    }
    return submissions;
  }

  private Path newDirectory() {
    return directory.resolve(String.valueOf(directories.getAndIncrement()));
  }

  private static void restore(RocksStores stores, Path snapshot, Path home) {
    try {
      stores.restore(snapshot, home);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

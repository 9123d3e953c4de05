package org.raftbroker.raft.apply;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.expiring;
import static org.raftbroker.raft.TestStore.publish;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectState;

/** Starts with eleven messages, of which the first ten are archived. */
final class TierRulesTest {
  private static final Subject ORDERS = new Subject("orders");

  private final TestStore store;

  TierRulesTest(@TempDir Path directory) {
    store = new TestStore(directory);
    store.enableArchive();
    store.apply(publish(ORDERS, 10));
    store.archiveAll();
    store.apply(publish(ORDERS, 1));
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void consecutiveEvictionsFormOneRangeAndFreeTheLocalCopies() {
    store.apply(evict(1, 1));
    store.apply(evict(2, 10));
    store.apply(Command.expire(99));

    assertThat(ranges()).containsExactly(permanent(1, 10));
    assertThat(store.reader().stored(ORDERS, 1, 1 << 20))
        .map(StoredMessage::id)
        .containsExactly(11L);
  }

  @Test
  void ignoresEvictionsThatRepeatLeaveAGapOrIncludeUnarchivedMessages() {
    store.apply(evict(1, 3));

    List.of(evict(1, 5), evict(3, 5), evict(5, 6), evict(4, 11)).forEach(store::apply);

    assertThat(ranges()).containsExactly(permanent(1, 3));
    assertThat(store.reader().evictedId(ORDERS)).isEqualTo(3);
  }

  @Test
  void evictionContinuesAfterAConcurrentPurge() {
    store.apply(Command.purgeSubject(ORDERS, 4));
    store.apply(evict(1, 4));
    store.apply(evict(6, 7));
    assertThat(store.reader().evictedId(ORDERS)).isZero();

    store.apply(Command.evict(ORDERS, 1, 5, List.of(permanent(1, 2), permanent(4, 5))));

    assertThat(store.view().evictedRanges(ORDERS, 1, 9)).containsExactly(permanent(5, 5));
  }

  @Test
  void onlyTheFirstCommandOfAnEntryChangesASubjectsRanges() {
    store.apply(evict(1, 2));

    store.apply(evict(3, 4), evict(5, 6), Command.skipLost(ORDERS, 1, 1));

    assertThat(ranges()).containsExactly(permanent(1, 4));
  }

  @Test
  void recordsRangesOnlyUntilTheyExpire() {
    long now = store.nowMillis;
    var live = new EvictedRange(3, 4, now + 1, now + 1, false);
    store.apply(
        Command.evict(ORDERS, 1, 4, List.of(new EvictedRange(1, 2, now, now, false), live)));
    assertThat(ranges()).containsExactly(live);
    assertThat(requireNonNull(store.state(ORDERS).tier()).expiresByMillis()).isEqualTo(now + 1);

    store.nowMillis++;
    store.apply(Command.expire(99), evict(5, 5));

    assertThat(ranges()).containsExactly(permanent(5, 5));
    assertThat(store.state(ORDERS).stored().messages()).isEqualTo(7);
  }

  @Test
  void skipsExactlyTheLostMessagesOnce() {
    store.apply(evict(1, 5));

    assertThat(store.result(Command.skipLost(ORDERS, 2, 4))).isEqualTo(3);
    assertThat(ranges())
        .containsExactly(permanent(1, 1), permanent(2, 4).skipped(), permanent(5, 5));

    assertThat(store.result(Command.skipLost(ORDERS, 2, 99))).isOne();
    assertThat(ranges())
        .containsExactly(permanent(1, 1), permanent(2, 4).skipped(), permanent(5, 5).skipped());
  }

  @Test
  void purgedOrUnknownMessagesDoNotCountAsLost() {
    store.apply(evict(1, 5), Command.purgeSubject(ORDERS, 3));

    assertThat(store.result(Command.skipLost(ORDERS, 1, 5))).isEqualTo(2);
    assertThat(store.result(Command.skipLost(new Subject("unknown"), 1, 5))).isZero();
  }

  @Test
  void archiveRemovalStaysWithinThePurgedMessages() {
    store.apply(evict(1, 5), Command.purgeSubject(ORDERS, 3));
    store.apply(Command.markRemoved(ORDERS, 2));
    store.apply(Command.markRemoved(ORDERS, 1));
    assertThat(store.state(ORDERS).archiveRemovedId()).isEqualTo(2);
    assertThat(archiveRemovalsDue()).hasSize(1);

    store.apply(Command.markRemoved(ORDERS, 99));

    assertThat(store.state(ORDERS).archiveRemovedId()).isEqualTo(3);
    assertThat(archiveRemovalsDue()).isEmpty();
    assertThat(store.reader().evictedRange(ORDERS, 4)).isNotNull();
  }

  @Test
  void holdsEachPurgeOfEvictedMessagesForEarlierBackups() {
    store.apply(evict(1, 5), Command.purgeSubject(ORDERS, 2));
    store.apply(Command.purgeSubject(ORDERS, 4));
    assertThat(store.state(ORDERS).hold())
        .isEqualTo(new SubjectState.Hold(2, store.nowMillis, true));

    store.nowMillis += 1_000;
    store.apply(Command.markRemoved(ORDERS, 2));

    assertThat(store.reader().archiveRemovalsDue(null, store.nowMillis, 9)).isEmpty();
    assertThat(archiveRemovalsDue()).hasSize(1);
  }

  @Test
  void purgedMessageStaysInTheStoreUntilItIsArchived() {
    store.apply(Command.purgeSubject(ORDERS, 11));
    store.apply(Command.expire(99));
    assertThat(store.state(ORDERS).stored().messages()).isOne();

    store.archiveAll();
    store.apply(Command.expire(99));

    assertThat(store.state(ORDERS).stored().messages()).isZero();
  }

  @Test
  void tracksTheLastMessageThatCanExpire() {
    store.apply(expiring(ORDERS, 5), publish(ORDERS, 1));

    assertThat(store.state(ORDERS).expiringId()).isEqualTo(12);
  }

  @Test
  void backfillsTheRangesOfMessagesArchivedBelowLevel3(@TempDir Path directory) {
    try (var old = new TestStore(directory, FeatureLevel.SPLITS)) {
      old.enableArchive();
      old.apply(publish(ORDERS, 3));
      old.archiveAll();
      old.apply(Command.raiseLevel(FeatureLevel.supported()));

      old.apply(evict(1, 2));
      old.apply(evict(3, 3));

      assertThat(old.reader().evictedRanges(ORDERS, 1, 9)).containsExactly(permanent(1, 3));
      assertThat(old.state(ORDERS).isUnchecked(3)).isFalse();
    }
  }

  @Test
  void belowLevel3OnlyTheArchiverRemovesPurgedMessages(@TempDir Path directory) {
    try (var old = new TestStore(directory, FeatureLevel.SPLITS)) {
      old.enableArchive();
      old.apply(publish(ORDERS, 2), Command.purgeSubject(ORDERS, 1));
      old.archiveAll();
      old.apply(Command.expire(9));
      assertThat(old.state(ORDERS).isArchiveRemovalDue()).isTrue();

      Applied applied = old.apply(Command.markRemoved(ORDERS, 1));

      assertThat(applied.changes().kept().removed())
          .containsExactly(new Changes.RemovedRange(ORDERS, 1, 1, 1, 0, 0));
    }
  }

  @Test
  void recoveryGapEntersTheBacklogAsOneId() {
    store.archiveAll();
    Recovery recovery = new IdSkip(100, false, 0).decide(store.view(), 0, store.nowMillis, false);
    store.recover(rules -> rules.recover(recovery, HashRange.ALL, null));

    Applied applied = store.apply(publish(ORDERS, 1));

    assertThat(applied.changes().backlog()).map(BacklogRange::fromId).containsExactly(111L, 112L);
  }

  @Test
  void idsSkippedByALegacyRestoreDoNotFillTheBacklog() {
    store.apply(Command.skipIds());

    store.apply(publish(ORDERS, 1));

    assertThat(store.view().archive().backlogIds()).isEqualTo(2);
  }

  @Test
  void idsSkippedByALegacyRestoreAreArchivedBelowLevel3(@TempDir Path directory) {
    try (var legacy = new TestStore(directory, FeatureLevel.SPLITS)) {
      legacy.enableArchive();
      legacy.apply(publish(ORDERS, 1), Command.skipIds());

      assertThat(legacy.apply(publish(ORDERS, 1)).changes().backlog())
          .anyMatch(BacklogRange::isReserved);
    }
  }

  @Test
  void removalThatWasPendingBeforeLevel3MovesToTheArchiveIndex(@TempDir Path directory) {
    try (var legacy = new TestStore(directory, FeatureLevel.SPLITS)) {
      legacy.enableArchive();
      legacy.apply(publish(ORDERS, 2), Command.purgeSubject(ORDERS, 1));

      legacy.apply(Command.raiseLevel(FeatureLevel.ISOLATION));

      legacy.apply(Command.expire(9));

      assertThat(legacy.reader().hasRemovable(legacy.nowMillis)).isFalse();
      assertThat(legacy.reader().archiveRemovalsDue(null, Long.MAX_VALUE, 9)).hasSize(1);
    }
  }

  private List<KnownSubject> archiveRemovalsDue() {
    return store.reader().archiveRemovalsDue(null, Long.MAX_VALUE, 9);
  }

  private List<EvictedRange> ranges() {
    return store.reader().evictedRanges(ORDERS, 1, 99);
  }

  private static Command evict(long fromId, long toId) {
    return Command.evict(ORDERS, fromId, toId, List.of(permanent(fromId, toId)));
  }

  private static EvictedRange permanent(long fromId, long toId) {
    return new EvictedRange(fromId, toId, EvictedRange.NEVER, EvictedRange.NEVER, false);
  }
}

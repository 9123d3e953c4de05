package org.raftbroker.raft.write;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ManualReplica;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.ManualScheduler;

/**
 * Splits shard 0 while requests wait. The shards share a store, so IDs show the order across them.
 */
final class SplitHandOffTest {
  private static final Subject KEPT = subjectIn(new HashRange(0, 4));
  private static final Subject MOVED = subjectIn(new HashRange(1, 4));
  private static final Subject MOVED_TWICE = subjectIn(new HashRange(3, 4));
  private static final Duration HALF_TIMEOUT =
      GroupCommitConfig.DEFAULT.commitTimeout().dividedBy(2);

  private final ManualScheduler timer = new ManualScheduler();
  private final PublishFence fence = new PublishFence();
  private final List<ManualReplica> replicas = new ArrayList<>();
  private final TestStore store;
  private final ReplicatedShards shards;
  private final ManualReplica parent;

  SplitHandOffTest(@TempDir Path directory) {
    store = new TestStore(directory);
    for (int number = 0; number < 4; number++) {
      replicas.add(new ManualReplica(number, store, timer, null));
    }
    parent = replicas.get(0);
    shards = new ReplicatedShards(Layout.of(1), number -> replicas.get(number).shard);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void childWaitsForTheRequestsThatItsParentHasAccepted() {
    parent.quorum = new CompletableFuture<>();
    var inFlight = publish(0, MOVED);
    var queued = publish(0, KEPT, MOVED, KEPT);
    shards.extendTo(2);
    var direct = publish(1, MOVED);
    var misrouted = publish(0, MOVED);
    timer.advance(HALF_TIMEOUT);
    assertThat(direct).isNotDone();

    parent.quorum.complete(true);

    assertThat(ids(inFlight)).containsExactly(1);
    assertThat(ids(queued)).containsExactly(1, 2, 2);
    assertThat(ids(direct)).containsExactly(3);
    assertThat(ids(misrouted)).containsExactly(4);
  }

  @Test
  void keepsTheOrderAcrossTwoSplits() {
    parent.quorum = new CompletableFuture<>();
    var inFlight = publish(0, MOVED_TWICE);
    var atParent = publish(0, MOVED_TWICE);
    shards.extendTo(2);
    var atChild = publish(1, MOVED_TWICE);
    shards.extendTo(4);
    var atGrandchild = publish(3, MOVED_TWICE);
    var misrouted = publish(0, MOVED_TWICE);

    parent.quorum.complete(true);

    assertThat(List.of(inFlight, atParent, atChild, atGrandchild, misrouted))
        .map(result -> ids(result)[0])
        .containsExactly(1L, 2L, 3L, 4L, 5L);
  }

  @Test
  void idleParentUnblocksItsChildWithoutDelay() {
    shards.extendTo(2);
    parent.quorum = new CompletableFuture<>();

    assertThat(ids(publish(1, MOVED))).containsExactly(1);
    assertThat(ids(publish(0, MOVED))).containsExactly(2);
  }

  @Test
  void messageWaitingInTheChildDoesNotOvertakeOneThatTheParentAbandons() {
    parent.quorum = new CompletableFuture<>();
    var abandoned = publish(0, MOVED);
    timer.advance(HALF_TIMEOUT);
    shards.extendTo(2);
    var later = publish(1, MOVED);
    var unrelated = publish(1, MOVED_TWICE);

    timer.advance(HALF_TIMEOUT);

    assertThat(abandoned).isCompletedExceptionally();
    assertThat(later).isCompletedExceptionally();
    assertThat(store.reader().head(MOVED)).isZero();
    assertThat(ids(unrelated)).containsExactly(1);
  }

  @Test
  void learnsOfASplitFromTheLeadersRejection(@TempDir Path directory) {
    try (var child = new TestStore(directory)) {
      replicas.set(1, new ManualReplica(1, child, timer, null));
      store.apply(new SplitShard(HashRange.ALL, Map.of()));

      var published = publish(0, MOVED, KEPT, MOVED);
      var reserved = parent.shard.submit(Command.reserveIds(MOVED, 5));

      assertThat(ids(published)).containsExactly(1, 1, 2);
      assertThat(reserved).isCompletedWithValue(7L);
      assertThat(child.reader().head(MOVED)).isEqualTo(7);
      assertThat(shards.all()).hasSize(2);
    }
  }

  @Test
  void rejectionAfterAKnownSplitIsNotMistakenForAnotherSplit(@TempDir Path directory) {
    try (var child = new TestStore(directory)) {
      replicas.set(1, new ManualReplica(1, child, timer, null));
      parent.quorum = new CompletableFuture<>();
      var inFlight = publish(0, MOVED);
      store.apply(new SplitShard(HashRange.ALL, Map.of()));
      shards.extendTo(2);

      parent.quorum.complete(true);

      assertThat(ids(inFlight)).containsExactly(1);
      assertThat(shards.all()).hasSize(2);
    }
  }

  @Test
  void failsARequestForASubjectThatTheShardNeverOwned() {
    store.apply(new SplitShard(HashRange.ALL, Map.of()));
    parent.shard.writer().begin(HashRange.ALL.kept(), shards::extendTo);

    var misrouted = publish(0, MOVED);

    assertThatThrownBy(() -> ids(misrouted)).hasMessageContaining("belongs to another shard");
    assertThat(shards.all()).hasSize(1);
  }

  private CompletableFuture<Outcome> publish(int shard, Subject... subjects) {
    return shards
        .get(shard)
        .publish(
            Stream.of(subjects)
                .map(subject -> NewMessages.of(subject, ByteString.EMPTY, 0, Map.of(), null))
                .toList(),
            fence);
  }

  /** Returns the IDs of a publish, which must not depend on the periodic timeout check. */
  private long[] ids(CompletableFuture<Outcome> result) {
    timer.advance(Duration.ofMillis(10));
    assertThat(result).isDone();
    return IntStream.range(0, result.join().size()).mapToLong(result.join()::id).toArray();
  }

  private static Subject subjectIn(HashRange range) {
    return IntStream.range(0, 100)
        .mapToObj(i -> new Subject("s" + i))
        .filter(range::contains)
        .findFirst()
        .orElseThrow();
  }
}

package org.raftbroker.raft;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.ManualScheduler;

class LocalReplicaTest {
  private static final Subject ORDERS = new Subject("orders");

  @Test
  void laggingReplicaCatchesUpBeforeItResponds(@TempDir Path directory) {
    try (var store = new TestStore(directory)) {
      var timer = new ManualScheduler();
      var replica = new ManualReplica(0, store, timer, null);
      LocalReplica local = replica.shard.local();
      store.apply(TestStore.publish(ORDERS, 1));
      replica.caughtUp = new CompletableFuture<>();

      List<CompletableFuture<Long>> heads =
          List.of(
              local.fetch(ORDERS, 2).thenApply(StoredMessage::id),
              replica.shard.reads().last(ORDERS).thenApply(StoredMessage::id),
              local.read(ORDERS, 2, 999, 2).thenApply(MessageRange::completeTo),
              local.bounds(ORDERS, true).thenApply(SubjectBounds::head),
              local.describe(ORDERS).thenApply(known -> requireNonNull(known).state().lastId()),
              local.firstIdAtOrAfter(ORDERS, store.nowMillis + 1).thenApply(id -> id - 1));
      var beyondTheLog = local.read(ORDERS, 3, 999, 3);
      timer.advance(Duration.ofSeconds(1));
      store.apply(TestStore.publish(ORDERS, 1));
      replica.caughtUp.complete(null);
      timer.advance(Duration.ofSeconds(1));

      assertThat(heads).map(head -> head.getNow(0L)).containsOnly(2L);
      assertThat(beyondTheLog).isCompletedExceptionally();
    }
  }

  @Test
  void readThatFillsItsLimitExactlyEndsAtItsLastMessage(@TempDir Path directory) {
    try (var store = new TestStore(directory)) {
      LocalReplica local = new ManualReplica(0, store, new ManualScheduler(), null).shard.local();
      store.apply(TestStore.publish(ORDERS, 2));
      int bytes = local.readNow(ORDERS, 1, 1).join().messages().get(0).frame().length;

      assertThat(local.readNow(ORDERS, 1, bytes).join().completeTo()).isOne();
    }
  }
}

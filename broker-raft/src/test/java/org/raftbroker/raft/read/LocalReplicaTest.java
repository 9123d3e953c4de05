package org.raftbroker.raft.read;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.ManualReplica;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.ShardReader;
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

  /**
   * Regression test: the read took a later entry's ID floor for the head of an unknown subject, so
   * a subscriber skipped the subject's next messages.
   */
  @Test
  void readOfASubjectThatIsBeingCreatedEndsAtItsHead(@TempDir Path directory) {
    try (var store = new TestStore(directory)) {
      var idle = new Subject("idle");
      var forgets = new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, false, 1);
      store.apply(
          Command.replaceRetention(1, List.of(forgets), false), Command.reserveIds(idle, 100));
      store.nowMillis += 1_000;
      Command sweep = Command.applyRetention(List.of(idle), List.of());
      ShardReader reader =
          afterSubjectLookup(
              store.reader(), () -> store.apply(TestStore.publish(ORDERS, 1), sweep));
      var replica = new ManualReplica(0, store, reader, new ManualScheduler(), null);

      MessageRange range = replica.shard.local().readNow(ORDERS, 1, 999).join();

      assertThat(store.reader().retention().floor(ORDERS)).isEqualTo(100);
      assertThat(range.completeTo()).isOne();
    }
  }

  /** Returns a reader that runs an action between looking up a subject and returning its state. */
  private static ShardReader afterSubjectLookup(ShardReader reader, Runnable action) {
    return (ShardReader)
        Proxy.newProxyInstance(
            ShardReader.class.getClassLoader(),
            new Class<?>[] {ShardReader.class},
            (self, method, arguments) -> {
              Object result = method.invoke(reader, arguments);
              if (method.getName().equals("subject")) {
                action.run();
              }
              return result;
            });
  }
}

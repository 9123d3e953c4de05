package org.raftbroker.raft.write;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ManualReplica;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.ManualScheduler;

/** Tests retries and timeouts of the write path in virtual time. */
final class ShardWriterTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Duration SECOND = Duration.ofSeconds(1);
  private static final Duration TIMEOUT = GroupCommitConfig.DEFAULT.commitTimeout();

  private final ManualScheduler timer = new ManualScheduler();
  private final PublishFence fence = new PublishFence();
  private final TestStore store;
  private final ManualReplica node;

  ShardWriterTest(@TempDir Path directory) {
    store = new TestStore(directory);
    node = new ManualReplica(0, store, timer, null);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void resendsToANewLeaderWithoutStoringTheMessageTwice() {
    node.quorum = new CompletableFuture<>();
    var result = publish(ORDERS);

    electAnotherNode();
    assertThat(result).isCompletedWithValue(Outcome.of(1));

    node.quorum.complete(true);
    assertThat(store.reader().head(ORDERS)).isOne();
  }

  @Test
  void requestThatTimesOutInTheQueueFencesItsSubject() {
    node.quorum = new CompletableFuture<>();
    var inFlight = publish(new Subject("other"));
    var queued = publish(ORDERS);

    timer.advance(TIMEOUT);

    assertThat(List.of(inFlight, queued)).allMatch(CompletableFuture::isCompletedExceptionally);
    assertThat(fence.causeOf(ORDERS)).isNotNull();
  }

  @Test
  void startsOverInANewSessionIfTheOnlyAttemptWasRejected() {
    loseSession();

    var result = publish(ORDERS);
    timer.advance(SECOND);

    assertThat(result).isCompletedWithValue(Outcome.of(2));
  }

  @Test
  void doesNotStartOverIfAnEarlierAttemptMayHaveBeenApplied() {
    loseSession();
    node.quorum = new CompletableFuture<>();
    var result = publish(ORDERS);

    electAnotherNode();

    assertThat(result).isCompletedExceptionally();
    assertThat(store.reader().head(ORDERS)).isOne();
  }

  /** Publishes one message, and lets a clock jump expire the node's producer session. */
  private void loseSession() {
    var _ = publish(ORDERS);
    timer.advance(SECOND);
    store.nowMillis += Duration.ofHours(2).toMillis();
    store.apply(List.of(new Submission(7, 1, Command.expire(1))));
  }

  private void electAnotherNode() {
    node.peer = new ManualReplica(0, store, timer, null).shard;
    node.leaderId = "n2";
    timer.advance(SECOND);
  }

  private CompletableFuture<Outcome> publish(Subject subject) {
    return node.shard.publish(TestStore.publish(subject, 1).messages(), fence);
  }
}

package org.raftbroker.engine.queue.dispatch;

import static java.util.concurrent.CompletableFuture.runAsync;
import static java.util.concurrent.CompletableFuture.supplyAsync;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.write.GroupCommitConfig;

/** During a leadership transfer, the log rejects new entries while earlier entries still commit. */
final class LeaderTermTest {
  private final TestShard leader;
  private final LeaderTerm term;
  private final List<String> events = new CopyOnWriteArrayList<>();

  LeaderTermTest(@TempDir Path directory) {
    leader = new TestShard(directory);
    term = Objects.requireNonNull(LeaderTerm.begin(leader.shard, leader, leader.timer));
    term.onEnd(reason -> events.add("ended"));
  }

  @AfterEach
  void close() {
    leader.close();
  }

  /** Regression test: the next term read stale cursors, and accepted settled leases again. */
  @Test
  void rejectedProposalDoesNotHideAnEarlierProposalInFlight() {
    Runnable commit = leader.delayCommits();
    proposeFullEntry("first");
    leader.rejectsEntries = true;
    proposeFullEntry("second");

    boolean wasProposing = isProposing();
    commit.run();

    assertThat(wasProposing).isTrue();
    await().untilAsserted(() -> assertThat(events).containsExactly("first", "ended"));
    await().until(() -> !isProposing());
  }

  private void proposeFullEntry(String name) {
    ByteString body = ByteString.copyFrom(new byte[GroupCommitConfig.DEFAULT.maxBatchBytes()]);
    var command =
        new AppendBatch(List.of(NewMessages.of(new Subject(name), body, 0, Map.of(), null)));
    runAsync(() -> term.propose(command, outcome -> events.add(name)), term.thread).join();
  }

  private boolean isProposing() {
    return supplyAsync(term::isProposing, term.thread).join();
  }
}

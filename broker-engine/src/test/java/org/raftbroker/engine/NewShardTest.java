package org.raftbroker.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Changes;

final class NewShardTest {
  private final TestShard leader;
  private final List<Changes> entries = new CopyOnWriteArrayList<>();

  NewShardTest(@TempDir Path directory) {
    leader = new TestShard(directory.resolve("old"));
    leader.startEmpty(directory.resolve("new"), FeatureLevel.FIRST);
    leader.listen(entries::add);
  }

  @AfterEach
  void close() {
    leader.close();
  }

  @ParameterizedTest
  @ValueSource(ints = {FeatureLevel.FIRST, FeatureLevel.ISOLATION, FeatureLevel.RECOVERY})
  void reachesTheClustersLevelBeforeItsFirstMessage(int level) {
    leader.initialLevel = OptionalInt.of(level);

    publish();
    publish();

    assertThat(entries).map(Changes::level).containsOnly(level);
    assertThat(entries)
        .map(entry -> entry.messages().size())
        .isEqualTo(level == FeatureLevel.FIRST ? List.of(1, 1) : List.of(0, 1, 1));
  }

  /** Regression test: the message followed the failed entry, and was stored at the first level. */
  @Test
  void storesNoMessageUntilItsLevelIsCommitted() {
    leader.initialLevel = OptionalInt.of(FeatureLevel.supported());
    leader.entriesToReject.set(1);

    publish();

    assertThat(entries).map(Changes::level).containsOnly(FeatureLevel.supported());
  }

  /** Regression test: a leader without the cluster map stored messages at the first level. */
  @Test
  void rejectsWritesUntilItKnowsTheClustersLevel() {
    leader.initialLevel = OptionalInt.empty();
    var forwarded = new Submission(1, 1, Command.reserveIds(new Subject("orders"), 1));

    assertThatThrownBy(this::publish)
        .extracting(BrokerException::reasonOf)
        .isEqualTo(Reason.REPLICA_UNAVAILABLE);
    assertThat(leader.shard.writer().submitForwarded(List.of(forwarded)))
        .isCompletedExceptionally();
    assertThat(entries).isEmpty();
  }

  @Test
  void shardWithMessagesFromTheFirstReleaseNeitherWaitsNorRaisesItsLevel() {
    publish();

    leader.initialLevel = OptionalInt.empty();
    publish();
    leader.initialLevel = OptionalInt.of(FeatureLevel.supported());
    publish();

    assertThat(entries).map(Changes::level).hasSize(3).containsOnly(FeatureLevel.FIRST);
  }

  private void publish() {
    leader.publish(Stream.of("orders"));
  }
}

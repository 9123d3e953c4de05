package org.raftbroker.engine.queue;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.log.LogGroupSettings;

final class PullTest {
  private static final Worker WORKER =
      Worker.newBuilder().setGroup("jobs").setConcurrency(1).build();
  private static final LogGroupSettings SETTINGS =
      LogGroupSettings.newBuilder().addSubjects("jobs").build();
  private static final Group GROUP = new Group("jobs", SETTINGS, 1, 1, 1, 1, 0, Progress.NONE);

  /**
   * Regression test: a 1.1 leader ignored the requested lease, and redelivered the message early.
   * The error must stay retryable in a new cluster, which is still raising its level.
   */
  @ParameterizedTest
  @EnumSource(names = {"LEVEL_TOO_LOW", "REPLICA_UNAVAILABLE"})
  void isRejectedUntilEveryLeaderSupportsIt(Reason reason, @TempDir Path directory) {
    try (TestShard node = new TestShard(directory);
        Dispatchers dispatchers =
            new Dispatchers(node.shards, node, node.timer, 1 << 20, 24 << 20)) {
      var leaders = new LeaderRouter("n1", node.shards, dispatchers, node, node.timer);
      ThrowingCallable pull =
          () -> new Pull(leaders, node.timer, WORKER, GROUP, 300_000, bytes -> {});
      var rejection = new BrokerException(reason, "the level has not been reached");

      node.levelRejections.put(FeatureLevel.ISOLATION, rejection);
      assertThatThrownBy(pull).isSameAs(rejection);

      node.levelRejections.clear();
      assertThatCode(pull).doesNotThrowAnyException();
    }
  }
}

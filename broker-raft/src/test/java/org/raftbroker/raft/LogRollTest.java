package org.raftbroker.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.retention.LogRollTask;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/** Tests {@link LogRollTask} with a store in which a message is removed every hour. */
final class LogRollTest {
  @Test
  void closesASegmentTwiceADayAndBeforeItsRemovalsAreErased(@TempDir Path directory)
      throws Exception {
    try (TestStore store = new TestStore(directory);
        Scheduler timer = SystemScheduler.create("timer", 1)) {
      LogRollTask task = new LogRollTask(new ManualReplica(0, store, timer, null).shard);
      int rolls = 0;

      for (int hour = 0; hour < 20; hour++) {
        store.apply(TestStore.expiring(new Subject("orders"), 1));
        store.nowMillis += Duration.ofHours(1).toMillis();
        store.apply(Command.expire(10));
        store.store.compact(store.nowMillis, false, 1 << 20);
        long applied = store.appliedIndex();
        task.rollIfDue(store.store.erasedIndex(), applied);
        rolls += store.appliedIndex() > applied ? 1 : 0;
      }

      assertThat(store.store.erasedIndex()).isEqualTo(-1);
      assertThat(rolls).isOne();
    }
  }
}

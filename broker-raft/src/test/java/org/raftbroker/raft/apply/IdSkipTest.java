package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.publish;

import java.nio.file.Path;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Recovery;

final class IdSkipTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final long HOUR = 3_600_000;
  private static final IdSkip AT_LEAST_TEN = new IdSkip(10, true, 0);

  private final TestStore store;

  IdSkipTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void projectsTwiceTheLifetimeRate() {
    store.apply(Command.reserveIds(ORDERS, 400));
    store.nowMillis += 4 * HOUR;
    store.apply();

    assertThat(anHourLater(AT_LEAST_TEN).skippedIdsOf(ORDERS)).isBetween(199L, 200L);
  }

  @Test
  void projectsTheLastHoursRateIfItIsHigher() {
    store.apply(publish(ORDERS, 20));
    store.nowMillis += 100 * HOUR;
    store.apply(publish(ORDERS, 50));
    store.nowMillis += HOUR;
    store.apply();

    assertThat(anHourLater(AT_LEAST_TEN).skippedIdsOf(ORDERS)).isBetween(99L, 100L);
  }

  @Test
  void operatorsCountOverridesTheRate() {
    store.apply(Command.reserveIds(ORDERS, 400));

    assertThat(anHourLater(new IdSkip(10, false, 0)).skippedIdsOf(ORDERS)).isEqualTo(10);
  }

  @Test
  void addsOnlyTheSkipsOfRecoveriesThatTheStoreLacks() {
    store.apply(Command.reserveIds(ORDERS, 400));
    store.recover(rules -> rules.recover(anHourLater(AT_LEAST_TEN), HashRange.ALL, null));

    Recovery second = anHourLater(new IdSkip(10, true, 30));

    assertThat(second.skippedIds()).isEqualTo(20 + 10);
    assertThat(second.skippedIdsOf(ORDERS))
        .as("skipped IDs do not raise the rate")
        .isBetween(819L, 820L);
  }

  @Test
  void raisesTheCommonSkipIfTooManySubjectsAreBusy() {
    store.apply(
        IntStream.rangeClosed(1, 1_025)
            .mapToObj(i -> Command.reserveIds(new Subject("s" + i), 100 * i))
            .toArray(Command[]::new));

    Recovery recovery = anHourLater(AT_LEAST_TEN);

    assertThat(recovery.busySubjects()).hasSize(1_024).doesNotContainKey("s1");
    assertThat(recovery.skippedIds()).isBetween(199L, 200L);
  }

  private Recovery anHourLater(IdSkip skip) {
    return skip.decide(store.view(), store.nowMillis, store.nowMillis + HOUR, false);
  }
}

package org.raftbroker.server.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;

final class FairSchedulerTest {
  private final Queue<Runnable> rounds = new ArrayDeque<>();
  private final List<String> ran = new ArrayList<>();
  private long now;
  private final FairScheduler scheduler =
      new FairScheduler(
          (task, nanos) ->
              rounds.add(() -> {
                now += nanos;
                task.run();
              }),
          () -> now);

  @Test
  void clientOverItsQuantumDoesNotDelayOthers() {
    scheduler.submit("greedy", task("first", 10));
    scheduler.submit("greedy", task("second", 10));

    scheduler.submit("modest", task("other", 0));

    assertThat(ran).containsExactly("first", "other");
  }

  @Test
  void clientsGetEqualTimeRegardlessOfTaskCost() {
    for (int i = 0; i < 100; i++) {
      scheduler.submit("greedy", task("expensive", 10));
      scheduler.submit("modest", task("cheap", 1));
    }

    for (int round = 1; round < 50; round++) {
      rounds.remove().run();
    }

    assertThat(Collections.frequency(ran, "expensive")).isEqualTo(5);
    assertThat(Collections.frequency(ran, "cheap")).isEqualTo(50);
  }

  @Test
  void runsUncancelledTasksInOrder() {
    List<Runnable> tasks = List.of(task("a", 2), task("b", 2), task("c", 2), task("d", 2));
    tasks.forEach(task -> scheduler.submit("client", task));

    scheduler.cancel("client", tasks.get(2));
    for (int round = 0; round < 6; round++) {
      rounds.remove().run();
    }

    assertThat(ran).containsExactly("a", "b", "d");
    assertThat(rounds).isEmpty();
  }

  @Test
  void limitsCpuShareOfWastedWork() {
    Runnable work = task("invalid", 20);
    for (int i = 0; i < 100; i++) {
      scheduler.submit(
          "hostile",
          () -> {
            work.run();
            scheduler.markWasted();
          });
    }

    while (!rounds.isEmpty()) {
      rounds.remove().run();
    }

    assertThat(ran).hasSize(100);
    assertThat(now / (100 * 20 * FairScheduler.QUANTUM_NANOS)).isBetween(18L, 21L);
  }

  private Runnable task(String name, int quanta) {
    return () -> {
      ran.add(name);
      now += quanta * FairScheduler.QUANTUM_NANOS;
    };
  }
}

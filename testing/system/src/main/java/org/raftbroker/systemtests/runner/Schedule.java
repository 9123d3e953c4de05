package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Executes rounds of faults and operations. The seed determines their order and targets. */
final class Schedule {
  private final Plan plan;
  private final Map<Step, Step.Action> actions = new HashMap<>();
  private final Map<Step.Lane, List<Step>> stepsByLane = new EnumMap<>(Step.Lane.class);
  private final Map<Step.Lane, Random> randomByLane = new EnumMap<>(Step.Lane.class);

  Schedule(Plan plan, long seed) {
    this.plan = plan;
    Random seeds = new Random(seed);
    for (Step.Lane lane : Step.Lane.values()) {
      randomByLane.put(lane, new Random(seeds.nextLong()));
    }
    for (Step step : Stream.<Step>concat(plan.faults.stream(), plan.operations.stream()).toList()) {
      actions.computeIfAbsent(step, Step::newAction);
      stepsByLane
          .computeIfAbsent(
              plan.serial ? Step.Lane.EXCLUSIVE : step.lane(), lane -> new ArrayList<>())
          .add(step);
    }
  }

  /** Executes every step once. A failure interrupts the steps that are running concurrently. */
  void runRound(Testbed testbed) throws Exception {
    if (stepsByLane.isEmpty()) {
      TimeUnit.SECONDS.sleep(plan.intervalSeconds); // a round with load but no faults
    }
    ExecutorService threads = Executors.newCachedThreadPool();
    try {
      CompletionService<Step.Lane> lanes = new ExecutorCompletionService<>(threads);
      List<Step.Lane> overlapping = List.of(Step.Lane.BROKERS, Step.Lane.BACKGROUND);
      for (Step.Lane lane : overlapping) {
        var _ = lanes.submit(() -> runLane(lane, testbed)); // the result is collected below
      }
      for (int i = 0; i < overlapping.size(); i++) {
        lanes.take().get();
      }
    } finally {
      threads.shutdownNow();
      // Wait for running steps, so that none starts a process after the testbed is closed.
      threads.awaitTermination(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
    }
    runLane(Step.Lane.EXCLUSIVE, testbed);
  }

  private Step.Lane runLane(Step.Lane lane, Testbed testbed) throws Exception {
    Random random = Objects.requireNonNull(randomByLane.get(lane));
    List<Step> steps = new ArrayList<>(stepsByLane.getOrDefault(lane, List.of()));
    Collections.shuffle(steps, random);
    // Upgrade first, so that the other steps test this build instead of the previous release.
    steps.sort(Comparator.comparing(step -> step != Operation.UPGRADE));
    // A rollback is possible only before that upgrade is finalized.
    steps.sort(Comparator.comparing(step -> step != Operation.ROLLBACK));
    for (Step step : steps) {
      TimeUnit.SECONDS.sleep(plan.intervalSeconds); // the load runs undisturbed between two steps
      if (lane != Step.Lane.BACKGROUND) {
        testbed.leaks().ifPresent(leaks -> leaks.sample(testbed.cluster()));
      }
      if (Objects.requireNonNull(actions.get(step)).run(testbed, new Random(random.nextLong()))) {
        testbed.report.completed(step);
      }
    }
    return lane;
  }
}

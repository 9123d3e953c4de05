package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** One test run: starts a cluster, injects faults under load, and verifies the results. */
final class Run {
  private final Plan plan;
  private final Schedule schedule;
  private final Report report;

  Run(Plan plan, Schedule schedule, Report report) {
    this.plan = plan;
    this.schedule = schedule;
    this.report = report;
  }

  /** Executes the run, records all failures in the report, and stops all started processes. */
  void execute(Path directory, Random random) {
    try (Testbed testbed = new Testbed(plan, report, directory)) {
      testbed.start(random);
      try {
        disturb(testbed);
        verify(testbed);
        if (report.passed() && !plan.disasters.isEmpty()) {
          new DisasterRecovery(testbed, random).run();
        }
      } catch (Exception e) {
        report.fail(e);
        report.print(testbed.brokerctl().check().output());
      }
      if (!report.passed() && plan.cutsPower()) {
        // Save the in-memory disks now, because closing the testbed discards them.
        testbed.cluster().killAll();
        testbed.brokers().power().copyDisks(testbed.brokers().all(), "at-the-end");
      }
    } catch (Exception e) {
      report.fail(e);
    }
  }

  private void disturb(Testbed testbed) throws Exception {
    try (HealthMonitor monitor = new HealthMonitor(testbed)) {
      monitor.start();
      awaitProgress(testbed);
      Duration began = report.elapsed();
      int rounds = 0;
      do {
        schedule.runRound(testbed);
        rounds++;
        report.print("round %s; progress %s".formatted(rounds, awaitProgress(testbed)));
      } while (report.passed()
          && !plan.isOver(rounds, report.elapsed().minus(began))
          && testbed.workloads().stream().noneMatch(Workload::isFinished));
    }
  }

  /** Waits until every workload has advanced, and returns each workload's progress. */
  static Map<String, Long> awaitProgress(Testbed testbed) {
    Map<String, Long> progress = new TreeMap<>();
    for (Workload workload : testbed.workloads()) {
      awaitProgress(workload);
      progress.put(workload.name(), workload.progress());
    }
    return progress;
  }

  static void awaitProgress(Workload workload) {
    long before = workload.progress();
    Wait.until(
        "the workload " + workload.name() + " advances",
        () -> workload.isFinished() || workload.progress() > before);
  }

  private void verify(Testbed testbed) throws Exception {
    report.print("stopping the workloads");
    testbed.workloads().forEach(Workload::stop);
    testbed.cluster().awaitAllReplicas();
    for (Workload workload : testbed.workloads()) {
      workload.verify(report);
    }
    if (plan.storage == Plan.Storage.DATABASES) {
      testbed.brokers().awaitArchived();
    }
    testbed.brokers().quarantines().forEach(report::fail);
    testbed.brokerctl().awaitHealthy();
    Optional<LeakCheck> leaks = testbed.leaks();
    if (leaks.isPresent()) {
      leaks
          .get()
          .verify(
              testbed.workloads(RetentionWorkload.class).stream()
                  .map(RetentionWorkload::volume)
                  .collect(Collectors.joining()));
    }
  }
}

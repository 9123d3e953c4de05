package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Checks that health reports are accurate: while a workload is stuck, {@code brokerctl cluster
 * --check} must fail. Runs on its own thread.
 */
final class HealthMonitor implements AutoCloseable {
  /** The check interval. Checks are infrequent because each starts a CPU-intensive JVM. */
  private static final Duration PERIOD = Duration.ofSeconds(5);

  private final Testbed testbed;
  private final Map<Workload, StallDetector> detectors = new LinkedHashMap<>();
  private final Thread thread = new Thread(this::watch, "health-monitor");

  HealthMonitor(Testbed testbed) {
    this.testbed = testbed;
  }

  void start() {
    testbed.workloads().forEach(workload -> detectors.put(workload, new StallDetector()));
    thread.start();
  }

  private void watch() {
    try {
      while (!Thread.interrupted()) {
        Thread.sleep(PERIOD.toMillis()); // the sampling interval
        observe();
      }
    } catch (InterruptedException closed) {
      // The run is over.
    } catch (IOException | RuntimeException e) {
      testbed.report.fail("the health monitor failed: " + e);
    }
  }

  private void observe() throws IOException, InterruptedException {
    detectors.keySet().removeIf(Workload::isFinished);
    detectors.forEach(
        (workload, detector) -> detector.progressed(workload.progress(), testbed.report.elapsed()));
    Duration now = testbed.report.elapsed();
    if (detectors.values().stream().noneMatch(detector -> detector.isStuck(now))) {
      return;
    }
    Brokerctl.Result check = testbed.brokerctl().check();
    for (Workload workload : List.copyOf(detectors.keySet())) {
      if (Objects.requireNonNull(detectors.get(workload)).contradicts(check.succeeded(), now)) {
        testbed.report.fail(
            "the workload %s is stuck, but brokerctl cluster --check succeeds:%n%s"
                .formatted(workload.name(), check.output()));
        detectors.remove(workload);
      }
    }
  }

  @Override
  public void close() {
    thread.interrupt();
    try {
      thread.join(Wait.WAIT_LIMIT.toMillis());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}

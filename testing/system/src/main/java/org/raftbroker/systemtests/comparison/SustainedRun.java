package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;

/** Fills new servers at the peak rate, without pauses in which compaction could catch up. */
final class SustainedRun {
  private static final int STEP_MEGABYTES = 250;

  /** Low enough that the warm-up stores little. */
  private static final int WARM_UP_RATE = 2000;

  private final RunningSystem system;
  private final List<Servers.Publishing> publishers;
  private final AtomicLong publishedBytes = new AtomicLong();

  SustainedRun(RunningSystem system) throws Exception {
    this.system = system;
    Servers.Publishing publisher = system.servers().publisher();
    publishers =
        List.of((subject, body, key) -> {
          publishedBytes.addAndGet(body.length);
          return publisher.publish(subject, body, key);
        });
  }

  /** Publishes slowly. These messages count towards the stored size. */
  Sample warmUp(Duration duration) throws Exception {
    return new WorkloadRun(system.servers(), Workload.SUSTAINED.atRate(WARM_UP_RATE), publishers)
        .run(Duration.ZERO, duration);
  }

  Growth fill(int gigabytes) throws Exception {
    NavigableMap<Integer, Sample> steps = new TreeMap<>();
    int warmUpSteps = (int) Math.round(megabytes() / STEP_MEGABYTES);
    WorkloadRun load = new WorkloadRun(system.servers(), Workload.SUSTAINED, publishers);
    system.meter().lap();
    load.start();
    for (int step = warmUpSteps + 1; step <= gigabytes * 1000L / STEP_MEGABYTES; step++) {
      int end = step * STEP_MEGABYTES;
      Sample sample = load.measureUntil(() -> megabytes() >= end).withCost(system.meter().lap());
      steps.put(end, sample);
      System.err.printf(
          Locale.ROOT,
          "  %,6d MB: %,.0f/s, %.1f bytes written per byte, %,.0f MiB resident, compilers %.0f%%%n",
          end,
          sample.acknowledgedPerSecond(),
          sample.writtenPerByte(Workload.SUSTAINED),
          sample.residentMib(),
          100 * sample.cost().compilerShare());
    }
    load.stop();
    return new Growth(steps);
  }

  private double megabytes() {
    return publishedBytes.get() / 1e6;
  }
}

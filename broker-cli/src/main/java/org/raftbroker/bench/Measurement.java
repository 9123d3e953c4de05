package org.raftbroker.bench;

import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * Runs a load through the warm-up and measurement phases, and prints a progress line every second.
 */
record Measurement(BenchSettings settings, PrintStream progress) {
  private static final long TICK_NANOS = TimeUnit.SECONDS.toNanos(1);

  /**
   * @param check verifies the run after the load has stopped, given the number of failed messages
   */
  BenchResult run(
      String workload,
      Map<String, String> parameters,
      String unit,
      Load load,
      Meter meter,
      LongConsumer check) {
    double fsyncMillis = FsyncProbe.medianMillis(settings.probeDir());
    meter.nextInterval(); // exclude messages that were published in advance
    load.start();
    WarmUp warmUp = settings.warmUp();
    Phase warming = phase("warm-up", warmUp.atMost(), warmUp::isEnough, meter);
    Phase measured = phase("measure", settings.duration(), never -> false, meter);
    // Messages still in flight at the end of the measurement are not counted in either phase, but
    // they must succeed.
    load.stop();
    long failedOutside = warming.total.failed() + meter.nextInterval().failed();
    check.accept(measured.total.failed() + failedOutside);
    return new BenchResult(
        workload,
        parameters,
        unit,
        Duration.ofMillis(Math.round(warming.seconds * 1000)),
        measured.seconds,
        measured.total,
        failedOutside,
        meter.violations(),
        fsyncMillis);
  }

  private Phase phase(String name, Duration atMost, Predicate<List<Long>> isEnough, Meter meter) {
    Phase phase = new Phase();
    long start = System.nanoTime();
    long end = start + atMost.toNanos();
    long tick = start;
    while (tick < end && !isEnough.test(phase.doneEachSecond)) {
      long previous = tick;
      sleepUntil(Math.min(end, tick + TICK_NANOS));
      tick = System.nanoTime();
      Meter.Interval interval = meter.nextInterval();
      phase.add(interval);
      print(name, (tick - start) / 1e9, (tick - previous) / 1e9, interval);
    }
    phase.seconds = (tick - start) / 1e9;
    return phase;
  }

  private void print(String name, double at, double seconds, Meter.Interval interval) {
    String latency =
        interval.micros().getTotalCount() == 0
            ? ""
            : String.format(
                Locale.ROOT,
                "  p50 %s  p99 %s",
                BenchResult.format(interval.millis(50)),
                BenchResult.format(interval.millis(99)));
    progress.printf(
        Locale.ROOT,
        "%-7s %3.0f s  %,10.0f/s%s%s%n",
        name,
        at,
        interval.done() / seconds,
        latency,
        interval.failed() == 0 ? "" : "  failed " + interval.failures());
  }

  private static void sleepUntil(long nanos) {
    try {
      long left = nanos - System.nanoTime();
      if (left > 0) {
        TimeUnit.NANOSECONDS.sleep(left);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new BenchException("interrupted", e);
    }
  }

  /** The totals of the warm-up phase or the measurement phase. */
  private static final class Phase {
    private final List<Long> doneEachSecond = new ArrayList<>();
    private Meter.Interval total = Meter.Interval.of(0);
    private double seconds;

    void add(Meter.Interval interval) {
      total = total.plus(interval);
      doneEachSecond.add(interval.done());
    }
  }
}

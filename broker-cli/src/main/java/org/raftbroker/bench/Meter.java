package org.raftbroker.bench;

import io.grpc.Status;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;

/** Counts completed messages, their latencies, failures and violations. Thread-safe. */
final class Meter {
  private static final long HIGHEST_MICROS = TimeUnit.MINUTES.toMicros(10);
  private static final int DIGITS = 3;

  private final LongAdder done = new LongAdder();
  private final Recorder micros = new Recorder(1, HIGHEST_MICROS, DIGITS);
  private final Map<String, LongAdder> failures = new ConcurrentHashMap<>();
  private final Map<String, LongAdder> violations = new ConcurrentHashMap<>();

  /** The completions, latencies and failures recorded during one reporting interval. */
  record Interval(long done, Histogram micros, SortedMap<String, Long> failures) {
    long failed() {
      return failures.values().stream().mapToLong(Long::longValue).sum();
    }
  }

  /** Counts a message that started at {@code startNanos}. */
  void done(long startNanos) {
    done.increment();
    long elapsed = TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - startNanos);
    micros.recordValue(Math.max(0, Math.min(elapsed, HIGHEST_MICROS)));
  }

  /** Counts a message without a meaningful latency, for example a replayed message. */
  void done() {
    done.increment();
  }

  /** Counts a failed message or a broken subscription. */
  void failed(Status.Code code) {
    failures.computeIfAbsent(code.name(), name -> new LongAdder()).increment();
  }

  /** Counts violations of an API guarantee. */
  void violated(String rule, long times) {
    violations.computeIfAbsent(rule, r -> new LongAdder()).add(times);
  }

  /**
   * Returns the statistics recorded since the previous call. Must be called from a single thread.
   */
  Interval nextInterval() {
    SortedMap<String, Long> failed = new TreeMap<>();
    failures.forEach(
        (code, count) -> {
          long sum = count.sumThenReset();
          if (sum > 0) {
            failed.put(code, sum);
          }
        });
    return new Interval(done.sumThenReset(), micros.getIntervalHistogram(), failed);
  }

  /** Returns the violations detected during the entire run, including the warm-up. */
  SortedMap<String, Long> violations() {
    SortedMap<String, Long> all = new TreeMap<>();
    violations.forEach((rule, count) -> all.put(rule, count.sum()));
    return all;
  }
}

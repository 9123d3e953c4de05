package org.raftbroker.bench;

import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.jspecify.annotations.Nullable;

/** Counts completed messages, their latencies, failures and violations. Thread-safe. */
public final class Meter {
  private static final long HIGHEST_MICROS = TimeUnit.MINUTES.toMicros(10);
  private static final int DIGITS = 3;

  private final LongAdder done = new LongAdder();
  private final Recorder micros = new Recorder(1, HIGHEST_MICROS, DIGITS);
  private final Map<String, LongAdder> failures = new ConcurrentHashMap<>();
  private final Map<String, LongAdder> violations = new ConcurrentHashMap<>();
  private final AtomicReference<@Nullable Throwable> firstFailure = new AtomicReference<>();

  /** The completions, latencies and failures recorded during one reporting interval. */
  public record Interval(long done, Histogram micros, SortedMap<String, Long> failures) {
    /** Returns an interval without latencies or failures. */
    public static Interval of(long done) {
      return new Interval(done, new Histogram(DIGITS), new TreeMap<>());
    }

    public Interval plus(Interval other) {
      Interval sum = of(done + other.done);
      for (Interval part : List.of(this, other)) {
        sum.micros.add(part.micros);
        part.failures.forEach((code, count) -> sum.failures.merge(code, count, Long::sum));
      }
      return sum;
    }

    /** Returns the latency at a percentile from 0 to 100, in milliseconds. */
    public double millis(double percentile) {
      return micros.getValueAtPercentile(percentile) / 1e3;
    }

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

  /** Counts a failed call. */
  void failed(Throwable failure) {
    firstFailure.compareAndSet(null, failure);
    failed(Clients.code(failure));
  }

  /** Returns the first failure of a call during the entire run, or null if there was none. */
  public @Nullable Throwable firstFailure() {
    return firstFailure.get();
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
  public Interval nextInterval() {
    SortedMap<String, Long> failed = new TreeMap<>();
    failures.forEach((code, count) -> {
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

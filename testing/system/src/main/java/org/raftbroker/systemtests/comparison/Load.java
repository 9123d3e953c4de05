package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.Recorder;
import org.jspecify.annotations.Nullable;

/** Runs a workload once, with one thread for each given way to publish. */
final class Load {
  static final String SUBJECTS = "comparison.";
  private static final int BODY_BYTES = 256;

  /** Bodies are parts of random noise, so that compression does not help any system. */
  private static final byte[] NOISE = new byte[1 << 20];

  static {
    new Random(7).nextBytes(NOISE);
  }

  private final Servers servers;
  private final Workload workload;
  private final LongAdder acknowledged = new LongAdder();
  private final LongAdder delivered = new LongAdder();
  private final Recorder micros = new Recorder(3);
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private volatile boolean stopped;

  Load(Servers servers, Workload workload) {
    this.servers = servers;
    this.workload = workload;
  }

  /**
   * Publishes, and starts to measure after a while.
   *
   * @param before how long to publish before the measurement
   * @throws IllegalStateException if a message was not acknowledged, which makes the rate
   *     meaningless
   */
  Sample run(List<Servers.Publishing> ways, Duration before, Duration measured) throws Exception {
    List<Servers.Subscriber> subscribers = new ArrayList<>();
    for (int i = 0; i < workload.subscribers; i++) {
      subscribers.add(servers.subscribe(i % Servers.COUNT, SUBJECTS + 0, delivered::increment));
    }
    List<Thread> threads = new ArrayList<>();
    for (Servers.Publishing way : ways) {
      int first = threads.size();
      Thread thread = new Thread(() -> publish(way, first));
      thread.start();
      threads.add(thread);
    }
    Thread.sleep(before.toMillis());
    Sample sample = count(measured);
    stopped = true;
    for (Thread thread : threads) {
      thread.join();
    }
    subscribers.forEach(Servers.Subscriber::close);
    if (failure.get() != null) {
      throw new IllegalStateException(workload + ": a message failed", failure.get());
    }
    return sample;
  }

  private Sample count(Duration measured) throws InterruptedException {
    var unused = micros.getIntervalHistogram();
    long start = System.nanoTime();
    long acknowledgedBefore = acknowledged.sum();
    long deliveredBefore = delivered.sum();
    double cpuBefore = cpuSeconds();
    Thread.sleep(measured.toMillis());
    return new Sample(
        (System.nanoTime() - start) / 1e9,
        acknowledged.sum() - acknowledgedBefore,
        delivered.sum() - deliveredBefore,
        micros.getIntervalHistogram(),
        cpuSeconds() - cpuBefore,
        servers.pids().stream().mapToLong(ProcessStat::residentBytes).max().orElseThrow());
  }

  private double cpuSeconds() {
    return servers.pids().stream().mapToDouble(ProcessStat::cpuSeconds).sum();
  }

  private void publish(Servers.Publishing way, int first) {
    Semaphore free = new Semaphore(workload.outstanding);
    try {
      for (int n = first; !stopped; n++) {
        free.acquire();
        int from = n * BODY_BYTES & NOISE.length - 1;
        byte[] body = Arrays.copyOfRange(NOISE, from, from + BODY_BYTES);
        long start = System.nanoTime();
        var unused =
            way.publish(SUBJECTS + n % workload.subjects, body)
                .whenComplete((answer, failed) -> answered(free, start, failed));
      }
      free.acquire(workload.outstanding); // no message may be left for the next workload
    } catch (Exception e) {
      failed(e);
    }
  }

  private void answered(Semaphore free, long startNanos, @Nullable Throwable failed) {
    if (failed == null) {
      acknowledged.increment();
      micros.recordValue(TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - startNanos));
    } else {
      failed(failed);
    }
    free.release();
  }

  private void failed(Throwable e) {
    failure.compareAndSet(null, e);
    stopped = true;
  }
}

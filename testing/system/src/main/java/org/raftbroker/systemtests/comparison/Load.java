package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.jspecify.annotations.Nullable;

/** Runs a workload once, with one thread per given publisher. */
final class Load {
  static final String SUBJECTS = "comparison.";
  static final int TIMEOUT_SECONDS = 120;

  private static final int POLL_MILLIS = 20;

  private final Servers servers;
  private final Workload workload;
  private final LongAdder acknowledged = new LongAdder();
  private final LongAdder delivered = new LongAdder();
  private final List<Recorder> microsByServer =
      Stream.generate(() -> new Recorder(3)).limit(Servers.COUNT).toList();
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private final List<Servers.Subscriber> subscribers = new ArrayList<>();
  private final List<Thread> threads = new ArrayList<>();
  private int leader;
  private volatile boolean stopped;

  Load(Servers servers, Workload workload) {
    this.servers = servers;
    this.workload = workload;
  }

  /**
   * Publishes, and starts measuring after a warm-up.
   *
   * @param before how long to publish before the measurement
   * @throws IllegalStateException if a message was not acknowledged, which makes the rate
   *     meaningless
   */
  Sample run(List<Servers.Publishing> publishers, Duration before, Duration measured)
      throws Exception {
    start(publishers);
    Thread.sleep(before.toMillis()); // lets the load reach its full rate
    long startNanos = System.nanoTime();
    Sample sample = measureUntil(() -> System.nanoTime() - startNanos >= measured.toNanos());
    stop();
    // The messages that were in flight at the end may be the slowest.
    return sample.plus(new Sample(0, 0, 0, takeLatencies(), 0, Cost.NONE));
  }

  void start(List<Servers.Publishing> publishers) throws Exception {
    for (int i = 0; i < workload.subscribers(); i++) {
      subscribers.add(servers.subscribe(i % Servers.COUNT, SUBJECTS + 0, delivered::increment));
    }
    leader = servers.leader().orElse(0);
    for (Servers.Publishing publisher : publishers) {
      int first = threads.size();
      Thread thread = new Thread(() -> publish(publisher, first));
      thread.start();
      threads.add(thread);
    }
  }

  Sample measureUntil(BooleanSupplier isDone) throws InterruptedException {
    microsByServer.forEach(Recorder::reset);
    long start = System.nanoTime();
    long acknowledgedBefore = acknowledged.sum();
    long deliveredBefore = delivered.sum();
    double cpuBefore = cpuSeconds();
    while (!isDone.getAsBoolean()) {
      requireNoFailure();
      Thread.sleep(POLL_MILLIS); // leaves the CPUs to the load
    }
    return new Sample(
        (System.nanoTime() - start) / 1e9,
        acknowledged.sum() - acknowledgedBefore,
        delivered.sum() - deliveredBefore,
        takeLatencies(),
        cpuSeconds() - cpuBefore,
        Cost.NONE);
  }

  /** Stops publishing, and waits for the messages in flight. */
  void stop() throws InterruptedException {
    stopped = true;
    for (Thread thread : threads) {
      thread.join();
    }
    subscribers.forEach(Servers.Subscriber::close);
    requireNoFailure();
  }

  private void requireNoFailure() {
    if (failure.get() != null) {
      throw new IllegalStateException(workload + ": a message failed", failure.get());
    }
  }

  private List<Histogram> takeLatencies() {
    return IntStream.range(leader, leader + Servers.COUNT)
        .mapToObj(n -> microsByServer.get(n % Servers.COUNT).getIntervalHistogram())
        .toList();
  }

  private double cpuSeconds() {
    return servers.pids().stream().mapToDouble(ProcessStat::cpuSeconds).sum();
  }

  private void publish(Servers.Publishing mode, int first) {
    Semaphore free = new Semaphore(workload.outstanding());
    long startNanos = System.nanoTime();
    try {
      for (long n = first; !stopped; n++) {
        acquire(free, 1);
        byte[] body = body(workload.bodyBytes());
        Recorder micros = microsByServer.get((int) (n % Servers.COUNT));
        String key = workload.hasRandomKeys() ? randomKey() : "";
        long dueNanos = awaitDue(startNanos, n);
        var unused =
            mode.publish(SUBJECTS + n % workload.subjects(), body, key)
                .whenComplete((response, failed) -> responded(free, micros, dueNanos, failed));
      }
      acquire(free, workload.outstanding()); // drain before the next workload
    } catch (Exception e) {
      failed(e);
    }
  }

  /** Returns random data, so that compression does not help any system. */
  static byte[] body(int bytes) {
    byte[] body = new byte[bytes];
    new SplittableRandom().nextBytes(body);
    return body;
  }

  private static void acquire(Semaphore free, int permits)
      throws InterruptedException, TimeoutException {
    if (!free.tryAcquire(permits, TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
      throw new TimeoutException("no response within " + TIMEOUT_SECONDS + " s");
    }
  }

  /** Returns a UUID without {@code SecureRandom}, which would cost more than a publish. */
  private static String randomKey() {
    ThreadLocalRandom random = ThreadLocalRandom.current();
    return new UUID(random.nextLong(), random.nextLong()).toString();
  }

  /**
   * Waits until a message is due, and returns its scheduled time. Latency is measured from that
   * time to avoid coordinated omission (Tene 2013).
   */
  private long awaitDue(long startNanos, long message) {
    if (workload.perSecond() == 0) {
      return System.nanoTime();
    }
    long dueNanos = startNanos + TimeUnit.SECONDS.toNanos(message) / workload.perSecond();
    while (dueNanos - System.nanoTime() > 0) {
      LockSupport.parkNanos(dueNanos - System.nanoTime());
    }
    return dueNanos;
  }

  private void responded(
      Semaphore free, Recorder micros, long dueNanos, @Nullable Throwable failed) {
    if (failed == null) {
      acknowledged.increment();
      micros.recordValue(TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - dueNanos));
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

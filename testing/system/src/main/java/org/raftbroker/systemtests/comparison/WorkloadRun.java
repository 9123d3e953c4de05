package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.bench.Meter;
import org.raftbroker.bench.PublishLoad;

/** Runs a workload once, with the load generator of {@code brokerctl bench}. Not thread-safe. */
final class WorkloadRun {
  static final String SUBJECTS = "comparison.";
  static final int TIMEOUT_SECONDS = 120;

  private static final int POLL_MILLIS = 20;

  private final Servers servers;
  private final Workload workload;
  private final List<Meter> metersByServer =
      Stream.generate(Meter::new).limit(Servers.COUNT).toList();
  private final LongAdder delivered = new LongAdder();
  private final List<Servers.Subscriber> subscribers = new ArrayList<>();
  private final int leader;
  private final PublishLoad load;

  /**
   * Subscribes, and prepares one thread per publisher. Publisher {@code n} is attributed to server
   * {@code n} modulo the server count.
   *
   * @param limit the number of messages, or {@link PublishLoad#UNLIMITED}
   */
  WorkloadRun(
      Servers servers,
      Workload workload,
      List<Servers.Publishing> publishers,
      String prefix,
      long limit)
      throws Exception {
    this.servers = servers;
    this.workload = workload;
    for (int i = 0; i < workload.subscribers(); i++) {
      subscribers.add(servers.subscribe(i % Servers.COUNT, prefix + 0, delivered::increment));
    }
    this.leader = servers.leader().orElse(0);
    List<PublishLoad.Sender> senders = new ArrayList<>();
    for (Servers.Publishing publisher : publishers) {
      senders.add(
          new PublishLoad.Sender(
              (subject, body) -> publisher.publish(prefix + subject, body, key()),
              metersByServer.get(senders.size() % Servers.COUNT)));
    }
    this.load =
        new PublishLoad(senders, workload.traffic(), limit, Duration.ofSeconds(TIMEOUT_SECONDS));
  }

  /** Creates a run that publishes until it is stopped. */
  WorkloadRun(Servers servers, Workload workload, List<Servers.Publishing> publishers)
      throws Exception {
    this(servers, workload, publishers, SUBJECTS, PublishLoad.UNLIMITED);
  }

  /**
   * Publishes, and starts measuring after a warm-up.
   *
   * @param before how long to publish before the measurement
   * @throws IllegalStateException if a message was not acknowledged, which makes the rate
   *     meaningless
   */
  Sample run(Duration before, Duration measured) throws InterruptedException {
    // Read outside the load, which a request for metrics would delay.
    Garbage garbageBefore = servers.garbage();
    start();
    Thread.sleep(before.toMillis()); // lets the load reach its full rate
    long startNanos = System.nanoTime();
    Sample sample = measureUntil(() -> System.nanoTime() - startNanos >= measured.toNanos());
    stop();
    // The messages that were in flight at the end may be the slowest, so keep their latencies.
    List<Meter.Interval> late =
        nextIntervals().stream()
            .map(one -> new Meter.Interval(0, one.micros(), one.failures()))
            .toList();
    double measuredShare = measured.toNanos() / (double) measured.plus(before).toNanos();
    Garbage garbage = servers.garbage().since(garbageBefore, measuredShare);
    return sample.plus(new Sample(0, late, 0, 0, garbage, Cost.NONE));
  }

  /** Publishes all messages up to the limit. */
  void runToLimit(Duration atMost) {
    start();
    load.finish(atMost);
    stop();
  }

  void start() {
    load.start();
  }

  Sample measureUntil(BooleanSupplier isDone) throws InterruptedException {
    nextIntervals();
    long startNanos = System.nanoTime();
    long deliveredBefore = delivered.sum();
    double cpuBefore = cpuSeconds();
    while (!isDone.getAsBoolean()) {
      if (load.hasCrashed() || failure().isPresent()) {
        stop(); // throws
      }
      Thread.sleep(POLL_MILLIS); // leaves the CPUs to the load
    }
    return new Sample(
        (System.nanoTime() - startNanos) / 1e9,
        nextIntervals(),
        delivered.sum() - deliveredBefore,
        cpuSeconds() - cpuBefore,
        Garbage.NONE,
        Cost.NONE);
  }

  /** Stops publishing, waits for the messages in flight, and throws if any message has failed. */
  void stop() {
    load.stop();
    subscribers.forEach(Servers.Subscriber::close);
    Optional<Throwable> failure = failure();
    if (failure.isPresent()) {
      throw new IllegalStateException(workload + ": a message failed", failure.get());
    }
  }

  private Optional<Throwable> failure() {
    return metersByServer.stream().flatMap(one -> Stream.ofNullable(one.firstFailure())).findAny();
  }

  /** Returns each server's results since the previous call, the leader's first. */
  private List<Meter.Interval> nextIntervals() {
    return IntStream.range(leader, leader + Servers.COUNT)
        .mapToObj(n -> metersByServer.get(n % Servers.COUNT).nextInterval())
        .toList();
  }

  private double cpuSeconds() {
    return servers.pids().stream().mapToDouble(ProcessStat::cpuSeconds).sum();
  }

  /** Creates UUIDs without {@code SecureRandom}, which would cost more than a publish. */
  private String key() {
    ThreadLocalRandom random = ThreadLocalRandom.current();
    return workload.hasRandomKeys()
        ? new UUID(random.nextLong(), random.nextLong()).toString()
        : "";
  }
}

package org.raftbroker.bench;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Publishes from several threads to any system, and records each message's outcome and latency.
 * Both {@code brokerctl bench} and the comparison with other brokers use it.
 */
public final class PublishLoad implements Load {
  /** The message limit of a load that runs until it is stopped. */
  public static final long UNLIMITED = Long.MAX_VALUE;

  /** Publishes one message. The future completes when the system has acknowledged it. */
  public interface Publishing {
    /** Publishes to the subject with the given number, counted from 0. */
    CompletableFuture<?> publish(int subject, byte[] body) throws Exception;
  }

  /** One thread's way to publish, and the meter for its results. */
  public record Sender(Publishing publishing, Meter meter) {}

  private final List<Caller> callers = new ArrayList<>();
  private final Bodies bodies;
  private final Duration timeout;

  /**
   * Creates the load without starting it. If the traffic allows fewer in-flight messages than there
   * are senders, the last senders are not used.
   *
   * @param limit the total number of messages, or {@link #UNLIMITED}
   * @param timeout the time after which a publish fails
   */
  public PublishLoad(List<Sender> senders, Traffic traffic, long limit, Duration timeout) {
    this.bodies = new Bodies(traffic.bodyBytes());
    this.timeout = timeout;
    int used = Math.min(traffic.outstanding(), senders.size());
    int subjects = traffic.subjects();
    List<Pacer> pacers = Pacer.interleaved(used, traffic.ratePerSecond(), System.nanoTime());
    for (int i = 0; i < used; i++) {
      Sender sender = senders.get(i);
      // Spread the senders over the subjects, so that even a short run reaches all of them.
      long first = (long) i * (subjects / used) + Math.min(i, subjects % used);
      callers.add(
          new Caller(
              pacers.get(i),
              Math.toIntExact(share(traffic.outstanding(), used, i)),
              limit == UNLIMITED ? limit : share(limit, used, i),
              (caller, number, intended) ->
                  publish(caller, sender, (int) ((first + number) % subjects), intended)));
    }
  }

  @Override
  public void start() {
    callers.forEach(Caller::start);
  }

  @Override
  public void stop() {
    Caller.stop(callers, timeout, "publish responses");
  }

  /** Waits until all messages up to the limit have a result, or throws {@link BenchException}. */
  public void finish(Duration atMost) {
    Waiting.forAll(
        callers.stream().map(Caller::finished).toList(), atMost, "messages to be published");
  }

  /** Returns whether a sender has thrown an exception, which {@link #stop} then reports. */
  public boolean hasCrashed() {
    return callers.stream().anyMatch(caller -> caller.finished().isCompletedExceptionally());
  }

  private void publish(Caller caller, Sender sender, int subject, long intendedNanos)
      throws Exception {
    var _ =
        sender
            .publishing
            .publish(subject, bodies.next())
            .whenComplete((response, failure) -> {
              if (failure == null) {
                sender.meter.done(intendedNanos);
              } else {
                sender.meter.failed(failure);
              }
              caller.settled();
            });
  }

  static long share(long total, int parts, int part) {
    return total / parts + (part < total % parts ? 1 : 0);
  }
}

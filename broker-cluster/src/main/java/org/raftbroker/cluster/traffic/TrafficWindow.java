package org.raftbroker.cluster.traffic;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.raftbroker.message.NewMessage;
import org.raftbroker.proto.admin.TrafficDescription;

/**
 * One node's publishes over the last minute, by subject and by client. Its memory is bounded, and
 * so are the counter updates per request. Thread-safe.
 */
public final class TrafficWindow {
  private static final long WINDOW_NANOS = Duration.ofMinutes(1).toNanos();

  /** The steps in which the window slides. */
  private static final long SLICE_NANOS = WINDOW_NANOS / 6;

  /** The number of messages that stand for the subjects of a larger request. */
  private static final int SAMPLES = 16;

  private final LongSupplier nanoClock;
  private final long startNanos;

  // Guarded by this. Oldest first.
  private final Deque<Slice> slices = new ArrayDeque<>();
  private final RandomGenerator random;

  private static final class Slice {
    final long number;
    final HeavyHitters subjects = new HeavyHitters();
    final HeavyHitters clients = new HeavyHitters();
    final HeavyHitters throttled = new HeavyHitters();
    double messages;
    double bytes;

    Slice(long number) {
      this.number = number;
    }

    TrafficDescription describe(double seconds) {
      return TrafficDescription.newBuilder()
          .setTotal(Traffic.rate("", messages / seconds, bytes / seconds))
          .addAllSubjects(subjects.rates(seconds).toList())
          .addAllClients(clients.rates(seconds).toList())
          .addAllThrottledClients(throttled.rates(seconds).toList())
          .build();
    }
  }

  public TrafficWindow(LongSupplier nanoClock, RandomGenerator random) {
    this.random = random;
    this.nanoClock = nanoClock;
    this.startNanos = nanoClock.getAsLong();
  }

  /** Counts messages that a client has submitted to a shard; at least one. */
  public void onSubmitted(String client, List<NewMessage> submitted) {
    double messages = 0;
    double bytes = 0;
    for (NewMessage message : submitted) {
      messages += message.count();
      bytes += message.bodyBytes();
    }
    synchronized (this) {
      Slice slice = current();
      slice.messages += messages;
      slice.bytes += bytes;
      slice.clients.add(client, messages, bytes);
      sample(
          submitted,
          submitted.size() <= SAMPLES ? 0 : Traffic.load(messages, bytes) / SAMPLES,
          slice.subjects);
    }
  }

  /**
   * Counts each message whose load is at least one step, and one message per step of the others
   * (systematic sampling with probability proportional to size).
   */
  private void sample(List<NewMessage> messages, double step, HeavyHitters subjects) {
    // The random offset keeps a regular pattern of subjects from biasing the sample.
    double untilNext = random.nextDouble() * step;
    for (NewMessage message : messages) {
      double load = Traffic.load(message.count(), message.bodyBytes());
      double weight = 1;
      if (load < step) {
        untilNext -= load;
        if (untilNext >= 0) {
          continue;
        }
        untilNext += step;
        weight = step / load;
      }
      subjects.add(
          message.subject().name(), weight * message.count(), weight * message.bodyBytes());
    }
  }

  /** Counts messages that a rate limit has delayed or rejected. */
  public synchronized void onThrottled(String client, int messages) {
    if (messages > 0) {
      current().throttled.add(client, messages, 0);
    }
  }

  /** Returns the rates of the last 50 to 60 seconds, or since the start. */
  public TrafficDescription describe() {
    List<TrafficDescription> parts;
    synchronized (this) {
      long firstNanos = Math.max(0, (current().number + 1) * SLICE_NANOS - WINDOW_NANOS);
      double seconds = Math.max(1, (nanoClock.getAsLong() - startNanos - firstNanos) / 1e9);
      parts = slices.stream().map(slice -> slice.describe(seconds)).toList();
    }
    return Traffic.sum(parts, Traffic.MAX_NAMES);
  }

  private Slice current() {
    long number = (nanoClock.getAsLong() - startNanos) / SLICE_NANOS;
    if (slices.isEmpty() || slices.getLast().number < number) {
      slices.removeIf(slice -> (number - slice.number) * SLICE_NANOS >= WINDOW_NANOS);
      slices.add(new Slice(number));
    }
    return slices.getLast();
  }
}

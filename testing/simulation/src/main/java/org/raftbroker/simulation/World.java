package org.raftbroker.simulation;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.time.Duration.ofMillis;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A simulation's clock, random source and trace. Runs events in time order. */
public final class World {
  /** A fixed start time, so that the timestamps in the trace are reproducible. */
  private static final long START_MILLIS = 1_800_000_000_000L;

  public final Random random;

  private final long seed;
  private final Consumer<String> trace;
  private final MessageDigest digest;
  private final Queue<Event> events = new PriorityQueue<>();
  private final Set<Enum<?>> paths = new HashSet<>();
  private long nanos;
  private long sequence;

  private record Event(long nanos, long sequence, Runnable task) implements Comparable<Event> {
    @Override
    public int compareTo(Event other) {
      return nanos == other.nanos
          ? Long.compare(sequence, other.sequence)
          : Long.compare(nanos, other.nanos);
    }
  }

  World(long seed, Consumer<String> trace) {
    // Scramble the seed, because Random's first outputs are similar for adjacent seeds.
    this.random = new Random(new java.util.SplittableRandom(seed).nextLong());
    this.seed = seed;
    this.trace = trace;
    try {
      this.digest = MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK provides SHA-256", e);
    }
  }

  /** Returns the simulated time since the start, in nanoseconds. */
  public long nanos() {
    return nanos;
  }

  /** Returns the true time, in milliseconds since the Unix epoch. */
  public long millis() {
    return START_MILLIS + TimeUnit.NANOSECONDS.toMillis(nanos);
  }

  /**
   * Schedules a task for a time that is not in the past. Tasks with the same time run in call
   * order.
   */
  void at(long dueNanos, Runnable task) {
    events.add(new Event(dueNanos, sequence++, task));
  }

  public void after(Duration delay, Runnable task) {
    at(nanos + delay.toNanos(), task);
  }

  public void run(Duration duration) {
    long endNanos = nanos + duration.toNanos();
    while (!events.isEmpty() && events.element().nanos <= endNanos) {
      Event next = events.remove();
      nanos = next.nanos;
      next.task.run();
    }
    nanos = Math.max(nanos, endNanos); // a nested wait may have passed endNanos
  }

  /** Runs events while a condition holds. Reentrant, so an event can wait for later events. */
  void runWhile(BooleanSupplier condition) {
    while (condition.getAsBoolean()) {
      Event next = events.remove();
      nanos = next.nanos;
      next.task.run();
    }
  }

  /** Runs events until a condition holds, and returns false if it does not within the timeout. */
  public boolean runUntil(Duration bound, BooleanSupplier condition) {
    long endNanos = nanos + bound.toNanos();
    while (!condition.getAsBoolean()) {
      if (nanos >= endNanos) {
        return false;
      }
      run(ofMillis(250));
    }
    return true;
  }

  public boolean chance(double probability) {
    return random.nextDouble() < probability;
  }

  public Duration between(double minMillis, double maxMillis) {
    return Duration.ofNanos(
        (long) (1e6 * (minMillis + random.nextDouble() * (maxMillis - minMillis))));
  }

  public <T> T anyOf(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  /** Adds a line to the trace. Each argument's string form must be deterministic for a seed. */
  public void trace(Object... words) {
    StringBuilder line = new StringBuilder().append(TimeUnit.NANOSECONDS.toMicros(nanos) / 1e3);
    for (Object word : words) {
      line.append(' ').append(word);
    }
    String text = line.toString();
    digest.update(text.getBytes(UTF_8));
    trace.accept(text);
  }

  /** Records that this seed has taken one of the {@link Plane#paths}. */
  public void cover(Enum<?> path) {
    paths.add(path);
  }

  /** Ends the simulation. */
  Simulation.Result result(@Nullable Throwable failure) {
    return new Simulation.Result(
        seed, HexFormat.of().formatHex(digest.digest()), Set.copyOf(paths), failure);
  }
}

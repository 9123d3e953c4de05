package org.raftbroker.bench;

import java.util.List;
import java.util.stream.IntStream;

/**
 * Decides when each request frame is sent. In an open loop, frames are sent at fixed intervals even
 * if responses are slow, and latency is measured from the scheduled time. Measuring from the actual
 * send time would hide the delay caused by slow responses (coordinated omission; Tene 2013). In a
 * closed loop, frames are sent immediately. Not thread-safe.
 */
final class Pacer {
  private final double intervalNanos;
  private final long startNanos;
  private long taken;

  private Pacer(double intervalNanos, long startNanos) {
    this.intervalNanos = intervalNanos;
    this.startNanos = startNanos;
  }

  /** Returns a pacer for the given rate. A rate of 0 means a closed loop. */
  static Pacer of(double framesPerSecond, long startNanos) {
    return new Pacer(framesPerSecond == 0 ? 0 : 1e9 / framesPerSecond, startNanos);
  }

  /** Returns pacers that share a rate and take turns, so that their frames form no bursts. */
  static List<Pacer> interleaved(int count, double framesPerSecond, long startNanos) {
    double turnNanos = framesPerSecond == 0 ? 0 : 1e9 / framesPerSecond;
    return IntStream.range(0, count)
        .mapToObj(i -> of(framesPerSecond / count, startNanos + (long) (i * turnNanos)))
        .toList();
  }

  /** Returns the nanoseconds until the next frame is due; 0 or less if it is due now. */
  long untilNext(long nowNanos) {
    return intervalNanos == 0 ? 0 : intended() - nowNanos;
  }

  /** Advances to the next frame and returns its scheduled time. */
  long take(long nowNanos) {
    if (intervalNanos == 0) {
      return nowNanos;
    }
    long intended = intended();
    taken++;
    return intended;
  }

  private long intended() {
    return startNanos + (long) (taken * intervalNanos);
  }
}

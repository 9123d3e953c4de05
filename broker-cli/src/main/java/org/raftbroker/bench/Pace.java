package org.raftbroker.bench;

/**
 * Decides when to send the next frame. Open loop: at fixed intervals, even if answers are slow, and
 * the latency counts from the planned time. If it counted from a late send, the delay by slow
 * answers would be hidden. Closed loop: at once. Only used by one thread.
 */
final class Pace {
  private final double intervalNanos;
  private final long startNanos;
  private long taken;

  private Pace(double intervalNanos, long startNanos) {
    this.intervalNanos = intervalNanos;
    this.startNanos = startNanos;
  }

  /** Returns a pace; 0 frames a second means closed loop. */
  static Pace of(double framesPerSecond, long startNanos) {
    return new Pace(framesPerSecond == 0 ? 0 : 1e9 / framesPerSecond, startNanos);
  }

  /** Returns the nanoseconds until the next frame is due; 0 or less if it is due now. */
  long untilNext(long nowNanos) {
    return intervalNanos == 0 ? 0 : intended() - nowNanos;
  }

  /** Takes the next frame and returns its planned time. */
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

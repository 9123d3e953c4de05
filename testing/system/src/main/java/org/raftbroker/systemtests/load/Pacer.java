package org.raftbroker.systemtests.load;

import java.util.concurrent.locks.LockSupport;

/** Limits the rate of one thread, without bursting to catch up after a pause. */
public final class Pacer {
  private final long periodNanos;
  private long nextAtNanos = System.nanoTime();

  public Pacer(double perSecond) {
    this.periodNanos = (long) (1_000_000_000 / perSecond);
  }

  public void await() {
    for (long wait = nextAtNanos - System.nanoTime();
        wait > 0 && !Thread.currentThread().isInterrupted();
        wait = nextAtNanos - System.nanoTime()) {
      LockSupport.parkNanos(wait);
    }
    nextAtNanos = Math.max(nextAtNanos + periodNanos, System.nanoTime());
  }
}

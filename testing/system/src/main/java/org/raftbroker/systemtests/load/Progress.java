package org.raftbroker.systemtests.load;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;

/** The stop flag, counters and errors shared by all clients of a load. Thread-safe. */
final class Progress {
  private final AtomicLong acknowledged = new AtomicLong();
  private final AtomicLong givenUp = new AtomicLong();
  private final AtomicLong retries = new AtomicLong();
  private final Queue<Throwable> defects = new ConcurrentLinkedQueue<>();
  private volatile boolean stopping;

  void stop() {
    stopping = true;
  }

  boolean isStopping() {
    return stopping;
  }

  void acknowledged() {
    acknowledged.incrementAndGet();
  }

  void givenUp() {
    givenUp.incrementAndGet();
  }

  void retried() {
    retries.incrementAndGet();
  }

  /** Records an unexpected exception, which indicates a bug in the tests. */
  void defect(Throwable failure) {
    defects.add(failure);
  }

  long acknowledgedCount() {
    return acknowledged.get();
  }

  long givenUpCount() {
    return givenUp.get();
  }

  long retryCount() {
    return retries.get();
  }

  Queue<Throwable> defects() {
    return defects;
  }
}

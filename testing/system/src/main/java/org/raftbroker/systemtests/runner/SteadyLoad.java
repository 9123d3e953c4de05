package org.raftbroker.systemtests.runner;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import org.raftbroker.client.Publisher;

/**
 * Publishes at a fixed rate on its own thread, without waiting for responses (open loop). Messages
 * that are delayed are sent as soon as possible. Ends when it is stopped or its publisher closes.
 */
final class SteadyLoad {
  private static final double NANOS_PER_SECOND = 1e9;

  private final NumberedMessages messages;
  private final FutureTask<Long> publishing;
  private volatile boolean stopped;

  private SteadyLoad(NumberedMessages messages, Publisher publisher, int perSecond) {
    this.messages = messages;
    this.publishing = new FutureTask<>(() -> publish(publisher, perSecond));
  }

  static SteadyLoad start(NumberedMessages messages, Publisher publisher, int perSecond) {
    SteadyLoad load = new SteadyLoad(messages, publisher, perSecond);
    new Thread(load.publishing, "steady-load").start();
    return load;
  }

  private long publish(Publisher publisher, int perSecond) throws InterruptedException {
    long beganNanos = System.nanoTime();
    long sent = 0;
    while (!stopped) {
      long dueNanos = beganNanos + (long) (sent * NANOS_PER_SECOND / perSecond);
      long waitNanos = dueNanos - System.nanoTime();
      if (waitNanos > 0) {
        LockSupport.parkNanos(waitNanos);
      } else {
        messages.publishNext(publisher);
        sent++;
      }
    }
    return Math.round(sent * NANOS_PER_SECOND / (System.nanoTime() - beganNanos));
  }

  /** Stops, waits for all acknowledgements, and returns the achieved messages per second. */
  long stop() throws InterruptedException, ExecutionException, TimeoutException {
    stopped = true;
    long perSecond = publishing.get(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
    messages.awaitAcknowledged();
    return perSecond;
  }
}

package org.raftbroker.systemtests.comparison;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Measures how fast one subscriber reads a backlog of {@code messages} messages. */
record Replay(ConsumerServers servers, int messages) {
  /**
   * Publishes the backlog, and returns messages per second. Several subjects are read by wildcard.
   */
  double measure(Workload backlog) throws Exception {
    String prefix = Load.SUBJECTS + "backlog-" + backlog.subjects() + ".";
    publish(prefix, backlog);
    String subjects = prefix + (backlog.subjects() == 1 ? "0" : ">");
    double[] rates = new double[Servers.COUNT];
    for (int pass = 0; pass < 2; pass++) { // the first pass warms up each server
      for (int server = 0; server < Servers.COUNT; server++) {
        rates[server] = read(server, subjects);
      }
    }
    return Results.median(rates);
  }

  private void publish(String prefix, Workload backlog) throws Exception {
    Servers.Publishing publisher = servers.publisher();
    Queue<CompletableFuture<?>> inFlight = new ArrayDeque<>();
    for (int n = 0; n < messages; n++) {
      if (inFlight.size() == backlog.outstanding()) {
        inFlight.remove().join();
      }
      inFlight.add(
          publisher.publish(
              prefix + n % backlog.subjects(), Load.body(n, backlog.bodyBytes()), ""));
    }
    inFlight.forEach(CompletableFuture::join);
  }

  private double read(int server, String subjects) throws Exception {
    CountDownLatch unread = new CountDownLatch(messages);
    long startNanos = System.nanoTime();
    Servers.Subscriber subscriber = servers.replay(server, subjects, unread::countDown);
    try (subscriber) {
      if (!unread.await(Load.TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
        throw new TimeoutException(
            "%d messages of %s are unread after %d s"
                .formatted(unread.getCount(), subjects, Load.TIMEOUT_SECONDS));
      }
      return messages * 1e9 / (System.nanoTime() - startNanos);
    }
  }
}

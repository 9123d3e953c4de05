package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Stored messages, distributed round-robin over subjects with a common prefix. Not thread-safe. */
final class Backlog {
  /** A prime step between replayed subjects, because neighbours would share cached blocks. */
  private static final int STRIDE = 389;

  private static final Duration STORE_TIMEOUT = Duration.ofMinutes(30);

  private final Servers servers;
  private final String prefix;
  private final Workload workload;
  private final int messages;
  private int lastSubject;

  Backlog(Servers servers, String prefix, Workload workload, int messages) {
    this.servers = servers;
    this.prefix = prefix;
    this.workload = workload;
    this.messages = messages;
  }

  /** Publishes the messages. With the database tier, includes archiving and evicting them. */
  Sample store(Servers.Publishing publisher) throws Exception {
    long startNanos = System.nanoTime();
    new WorkloadRun(servers, workload, List.of(publisher), prefix, messages)
        .runToLimit(STORE_TIMEOUT);
    servers.awaitEvicted(prefix);
    return Sample.of(messages, System.nanoTime() - startNanos);
  }

  Sample replayByWildcard(Duration duration) throws Exception {
    return replay(duration, () -> prefix + ">", messages);
  }

  /** Replays one subject at a time, each with a new subscription. */
  Sample replayBySubject(Duration duration) throws Exception {
    return replay(duration, this::nextSubject, messages / workload.traffic().subjects());
  }

  private String nextSubject() {
    lastSubject = (lastSubject + STRIDE) % workload.traffic().subjects();
    return prefix + lastSubject;
  }

  private Sample replay(Duration duration, Supplier<String> subjects, int count) throws Exception {
    Sample total = Sample.of(0, 0);
    while (total.seconds() < duration.toSeconds()) {
      for (int server = 0; server < Servers.COUNT; server++) {
        total = total.plus(read(server, subjects.get(), count));
      }
    }
    return total;
  }

  private Sample read(int server, String subjects, int count) throws Exception {
    CountDownLatch unread = new CountDownLatch(count);
    long startNanos = System.nanoTime();
    Servers.Subscriber subscriber = servers.replay(server, subjects, unread::countDown);
    try (subscriber) {
      if (!unread.await(WorkloadRun.TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
        throw new TimeoutException(
            "%d messages of %s are unread after %d s"
                .formatted(unread.getCount(), subjects, WorkloadRun.TIMEOUT_SECONDS));
      }
      return Sample.of(count, System.nanoTime() - startNanos);
    }
  }
}

package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.systemtests.workers.WorkCheck;

/**
 * A wildcard subscriber, which must receive every message once and in order. At the end, a second
 * subscriber replays everything from a position that predates all faults and operations, including
 * splits.
 */
final class WildcardWorkload implements Workload {
  private static final String PATTERN = "events.>";
  private static final int SUBJECTS = 50;

  private final BrokerClient client;
  private final ByteString firstPosition;
  private final Map<String, String> acknowledged = new ConcurrentHashMap<>();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final Reader live;
  private final Producer producer;

  WildcardWorkload(Testbed testbed, long seed) throws InterruptedException {
    client = testbed.client();
    client.publish("events.first", ByteString.copyFromUtf8("first")).join();
    try (Subscription first = client.subscribe(PATTERN, StartAt.earliest())) {
      firstPosition = first.next().getPosition();
    }
    live = new Reader();
    producer =
        new Producer(
            client,
            "events",
            SUBJECTS,
            testbed.plan.jobRate,
            seed,
            number -> "event " + number,
            (subject, id, body) -> acknowledged.put(WorkCheck.name(subject, id), body));
  }

  private final class Reader {
    final Map<String, Long> lastIds = new ConcurrentHashMap<>();
    final Map<String, String> bodies = new ConcurrentHashMap<>();
    final Future<?> reading;

    Reader() throws InterruptedException {
      Subscription events =
          client.subscribe(
              SubscriptionOptions.of(PATTERN)
                  .startingAt(StartAt.position(firstPosition))
                  .resumingFor(Wait.WAIT_LIMIT));
      reading = threads.submit(() -> read(events));
    }

    private Void read(Subscription events) throws InterruptedException {
      try (events) {
        while (true) {
          MessageResponse event = events.next();
          long expected = lastIds.getOrDefault(event.getSubject(), 0L) + 1;
          if (event.getId() != expected) {
            throw new IllegalStateException(
                "a wildcard subscriber received ID %s of %s instead of %s"
                    .formatted(event.getId(), event.getSubject(), expected));
          }
          bodies.put(WorkCheck.name(event.getSubject(), expected), event.getBody().toStringUtf8());
          lastIds.put(event.getSubject(), expected);
        }
      }
    }

    void verify(Report report) throws InterruptedException, ExecutionException {
      Map<String, Long> heads = producer.heads();
      Wait.until(
          "a wildcard subscriber has all messages",
          () -> reading.isDone() || lastIds.equals(heads));
      if (!reading.cancel(true)) {
        reading.get();
      }
      report.require(
          bodies.equals(acknowledged),
          "a wildcard subscriber received other messages than were acknowledged");
    }
  }

  @Override
  public String name() {
    return "wildcards";
  }

  @Override
  public long progress() {
    return live.bodies.size();
  }

  /** Returns true only after a subscriber failure, which {@link #verify} rethrows. */
  @Override
  public boolean isFinished() {
    return live.reading.isDone();
  }

  @Override
  public void stop() {
    producer.stop();
  }

  @Override
  public void verify(Report report) throws Exception {
    long published = producer.awaitAcknowledged();
    live.verify(report);
    new Reader().verify(report);
    report.print("wildcards: %s acknowledged, %s received live".formatted(published, progress()));
  }

  @Override
  public void close() {
    producer.close();
    threads.shutdownNow();
  }
}

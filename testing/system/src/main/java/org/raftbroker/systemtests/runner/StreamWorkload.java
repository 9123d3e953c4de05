package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.StartAt;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.systemtests.load.Pacer;
import org.raftbroker.systemtests.runner.StreamHistory.Event;

/**
 * Writers that race to append to one event stream. Each finds the end of the stream differently: by
 * reading the subject, by reading a pattern, or by fetching the last message.
 */
final class StreamWorkload implements Workload {
  private static final String SUBJECT = "accounts.1";
  private static final String PATTERN = "accounts.>";
  private static final Set<String> UNSUPPORTED = Set.of("SERVER_TOO_OLD", "LEVEL_TOO_LOW");

  private final BrokerClient client;
  private final AtomicLong refusals = new AtomicLong();
  private final StreamHistory history = new StreamHistory();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<Future<Void>> writers;
  private volatile boolean stopped;

  private enum Method {
    READ_SUBJECT,
    READ_PATTERN,
    FETCH_LAST
  }

  StreamWorkload(Testbed testbed) {
    client = testbed.client();
    writers =
        Stream.of(Method.values())
            .map(method -> threads.submit(() -> write(method, new Pacer(testbed.plan.rate))))
            .toList();
  }

  private Void write(Method method, Pacer pace) throws InterruptedException, ExecutionException {
    while (!stopped && !supportsAppends()) {
      pace.await();
    }
    Optional<MessageResponse> last = Optional.empty();
    for (int number = 0; !stopped; number++) {
      pace.await();
      long requiredId = history.requiredId();
      last = findLast(method, last);
      Event end =
          last.map(StreamWorkload::event)
              .orElse(new Event(0, "", 0, StreamHistory.APPEND_MESSAGES - 1));
      history.endedAt(end, requiredId);
      append(method + "-" + number, end.id());
    }
    return null;
  }

  /** Returns false until an upgrade from the previous release has been finalized. */
  private boolean supportsAppends() throws InterruptedException, ExecutionException {
    try {
      client.append("probe", Collections.nCopies(2, ByteString.EMPTY)).get();
      return true;
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof BrokerClientException failure)
          || !UNSUPPORTED.contains(failure.reason())) {
        throw e;
      }
      refusals.incrementAndGet();
      return false;
    }
  }

  private Optional<MessageResponse> findLast(Method method, Optional<MessageResponse> known)
      throws InterruptedException, ExecutionException {
    if (method == Method.FETCH_LAST) {
      return client.last(SUBJECT).get();
    }
    boolean isPattern = method == Method.READ_PATTERN;
    StartAt start =
        known
            .map(last ->
                isPattern ? StartAt.position(last.getPosition()) : StartAt.id(last.getId() + 1))
            .orElse(StartAt.earliest());
    try (Stream<MessageResponse> newer = client.read(isPattern ? PATTERN : SUBJECT, start)) {
      return newer.reduce((earlier, later) -> later).or(() -> known);
    }
  }

  private void append(String name, long expectedLastId)
      throws InterruptedException, ExecutionException {
    List<ByteString> bodies =
        Event.bodies(name, expectedLastId).stream().map(ByteString::copyFromUtf8).toList();
    try {
      history.acknowledged(name, client.append(SUBJECT, expectedLastId, bodies).get());
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof BrokerClientException failure) || failure.lastId().isEmpty()) {
        throw e;
      }
      history.rejected(name);
    }
  }

  private static Event event(MessageResponse message) {
    return Event.parse(message.getId(), message.getBody().toStringUtf8());
  }

  @Override
  public String name() {
    return "streams";
  }

  @Override
  public long progress() {
    return refusals.get() + history.appends();
  }

  /** Returns true only after a writer has failed, which {@link #verify} rethrows. */
  @Override
  public boolean isFinished() {
    return writers.stream().anyMatch(Future::isDone);
  }

  @Override
  public void stop() {
    stopped = true;
  }

  @Override
  public void verify(Report report) throws Exception {
    for (Future<Void> writer : writers) {
      writer.get(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
    }
    try (Stream<MessageResponse> all = client.read(SUBJECT)) {
      history.check(all.map(StreamWorkload::event).toList()).forEach(report::fail);
    }
    report.require(history.appends() > 0, "no append was acknowledged");
    report.print(
        "streams: %s appends, %s conflicts".formatted(history.appends(), history.conflicts()));
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}

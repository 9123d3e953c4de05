package org.raftbroker.bench;

import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.MessageResponse;

/** Fetches existing messages with randomly chosen IDs from all nodes. */
final class FetchLoad implements Load {
  /** A fixed random seed, so that every benchmark run fetches the same IDs. */
  private static final long ID_SEED = 11;

  private final List<Caller> callers = new ArrayList<>();
  private final Meter meter;
  private final Duration timeout;
  private final int bodyBytes;

  FetchLoad(
      Clients clients, BenchSettings settings, int outstanding, Subjects subjects, Meter meter) {
    this.meter = meter;
    this.timeout = settings.timeout();
    this.bodyBytes = settings.bodyBytes();
    int used = Math.min(outstanding, clients.all().size());
    List<Pacer> pacers = Pacer.interleaved(used, settings.ratePerSecond(), System.nanoTime());
    for (int i = 0; i < used; i++) {
      BrokerClient client = clients.all().get(i).broker();
      Random random = new Random(ID_SEED + i);
      callers.add(
          new Caller(
              pacers.get(i),
              Math.toIntExact(PublishLoad.share(outstanding, used, i)),
              Long.MAX_VALUE,
              (caller, number, intended) -> {
                int subject = (int) (number % subjects.count());
                long id = 1L + random.nextInt(Math.toIntExact(subjects.highest(subject)));
                var _ =
                    client
                        .fetch(subjects.name(subject), id)
                        .whenComplete((message, failure) ->
                            responded(caller, id, intended, message, failure));
              }));
    }
  }

  @Override
  public void start() {
    callers.forEach(Caller::start);
  }

  @Override
  public void stop() {
    Caller.stop(callers, timeout, "fetch responses");
  }

  private void responded(
      Caller caller,
      long id,
      long intendedNanos,
      @Nullable MessageResponse message,
      @Nullable Throwable failure) {
    if (message == null) {
      Status.Code code = Clients.code(failure);
      if (code == Status.Code.NOT_FOUND) {
        meter.violated("acknowledged messages not found", 1);
      }
      meter.failed(code);
    } else {
      if (message.getId() != id || message.getBody().size() != bodyBytes) {
        meter.violated("fetched a wrong message", 1);
      }
      meter.done(intendedNanos);
    }
    caller.settled();
  }
}

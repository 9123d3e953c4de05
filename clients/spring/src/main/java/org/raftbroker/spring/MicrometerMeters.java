package org.raftbroker.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.ClientEvent;
import org.raftbroker.client.MessageHandler;

/** Records the {@code raftbroker.calls} and {@code raftbroker.listener} timers. */
final class MicrometerMeters implements Meters, MeterBinder {
  private final CompositeMeterRegistry registry = new CompositeMeterRegistry();

  @Override
  public void bindTo(MeterRegistry other) {
    registry.add(other);
  }

  @Override
  public void record(ClientEvent event) {
    BrokerClientException failure = event.failure();
    // Skip events for successful stream frames, which have no duration to record.
    if (failure != null || !event.duration().isZero()) {
      String code = failure == null ? "OK" : failure.code().name();
      registry
          .timer("raftbroker.calls", "method", event.method(), "code", code)
          .record(event.duration());
    }
  }

  @Override
  public MessageHandler timed(String group, MessageHandler handler) {
    Timer returned = registry.timer("raftbroker.listener", "group", group, "outcome", "returned");
    Timer threw = registry.timer("raftbroker.listener", "group", group, "outcome", "threw");
    return delivery -> {
      Timer.Sample sample = Timer.start(registry);
      Timer outcome = threw;
      try {
        handler.handle(delivery);
        outcome = returned;
      } finally {
        sample.stop(outcome);
      }
    };
  }
}

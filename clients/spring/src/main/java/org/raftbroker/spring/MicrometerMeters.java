package org.raftbroker.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.ClientEvent;

/** Records the {@code raftbroker.calls} timer. */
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
}

package org.raftbroker.server.metrics;

import io.grpc.MethodDescriptor;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.message.Reason;

/**
 * The metric {@code broker_errors_total}. Label cardinality is bounded regardless of client input:
 * unknown methods and reasons count as {@code other}. Thread-safe.
 */
final class ErrorCounters {
  private static final String OTHER = "other";

  private final Meter.MeterProvider<Counter> counters;
  private final Set<String> methods;
  private final Set<String> reasons =
      Stream.concat(Stream.of(""), Arrays.stream(Reason.values()).map(Reason::name))
          .collect(Collectors.toUnmodifiableSet());
  private final LongAdder all = new LongAdder();

  ErrorCounters(MeterRegistry registry, List<ServiceDescriptor> services) {
    counters =
        Counter.builder("broker.errors")
            .description("Calls, or messages in a batch or stream, that received an error response")
            .withRegistry(registry);
    methods =
        services.stream()
            .flatMap(service -> service.getMethods().stream())
            .map(MethodDescriptor::getBareMethodName)
            .collect(Collectors.toUnmodifiableSet());
  }

  void count(String method, Status.Code code, String reason) {
    counters
        .withTags(
            "method", methods.contains(method) ? method : OTHER,
            "code", code.name(),
            "reason", reasons.contains(reason) ? reason : OTHER)
        .increment();
    all.increment();
  }

  long total() {
    return all.sum();
  }
}

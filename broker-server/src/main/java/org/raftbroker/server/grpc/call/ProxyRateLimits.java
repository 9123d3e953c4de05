package org.raftbroker.server.grpc.call;

import com.google.common.cache.CacheBuilder;
import io.grpc.Metadata;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Units;
import org.raftbroker.engine.quota.RateLimit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The publish rate per client that each proxy states in its request headers. A stream's headers
 * cannot change, so a proxy's latest call sets the limit for its open streams too. Thread-safe.
 */
public final class ProxyRateLimits {
  private static final Logger log = LoggerFactory.getLogger(ProxyRateLimits.class);

  private static final Metadata.Key<String> MESSAGES =
      Metadata.Key.of("raftbroker-messages-per-second", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> BYTES =
      Metadata.Key.of("raftbroker-bytes-per-second", Metadata.ASCII_STRING_MARSHALLER);

  /** Replaces an invalid value, so that a typo neither lifts the limit nor stops all publishes. */
  private static final RateLimit DEFAULT = new RateLimit(10_000, 32 << 20);

  private final Map<String, Latest> byProxy =
      CacheBuilder.newBuilder().weakValues().<String, Latest>build().asMap();

  private record Headers(@Nullable String messages, @Nullable String bytes) {
    static final Headers ABSENT = new Headers(null, null);
  }

  /** Returns the limit for a call from the trusted proxy at the given address. */
  Supplier<RateLimit> of(String proxy, Metadata metadata) {
    Headers headers = new Headers(metadata.get(MESSAGES), metadata.get(BYTES));
    if (headers.equals(Headers.ABSENT)) {
      return () -> RateLimit.NONE;
    }
    Latest latest = byProxy.computeIfAbsent(proxy, absent -> new Latest());
    latest.update(headers);
    return latest;
  }

  private static long parse(Metadata.Key<String> header, @Nullable String text, long ifInvalid) {
    Optional<Long> value = Optional.ofNullable(text).flatMap(Units::bytes);
    if (value.isEmpty()) {
      log.atError()
          .addKeyValue("header", header.name())
          .addKeyValue("value", text)
          .addKeyValue("default", ifInvalid)
          .log(
              "invalid rate limit in Envoy's publish-rate.yaml; using the default; specify a whole number, or a size such as 32MiB");
    }
    return value.orElse(ifInvalid);
  }

  private static final class Latest implements Supplier<RateLimit> {
    private Headers stated = Headers.ABSENT;
    private volatile RateLimit limit = DEFAULT;

    synchronized void update(Headers headers) {
      if (!headers.equals(stated)) {
        stated = headers;
        limit =
            new RateLimit(
                parse(MESSAGES, headers.messages, DEFAULT.messagesPerSecond()),
                parse(BYTES, headers.bytes, DEFAULT.bytesPerSecond()));
      }
    }

    @Override
    public RateLimit get() {
      return limit;
    }
  }
}

package org.raftbroker.server.http;

import java.time.Duration;

/**
 * The HTTP port's per-client limits.
 *
 * @param threads how many scrapes of {@code /metrics} are served at the same time; fixed at 8.
 *     Health checks do not need these threads, which start on demand and exit when idle
 * @param requestTimeout how long a request may take to arrive, and how long a connection may be
 *     idle; fixed at 5 s
 * @param responseTimeout how long the client may take to read the response; fixed at 30 s
 */
public record HttpLimits(int threads, Duration requestTimeout, Duration responseTimeout) {
  public static final HttpLimits DEFAULT =
      new HttpLimits(8, Duration.ofSeconds(5), Duration.ofSeconds(30));
}

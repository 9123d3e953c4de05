package org.raftbroker.server.http;

import java.io.IOException;

/**
 * Pages at the HTTP port that another component serves. The port's own threads only hand the
 * request over, so that a slow page never delays a health check or a scrape.
 */
@FunctionalInterface
public interface Pages {
  /** No further pages. */
  Pages NONE = exchange -> false;

  /**
   * Answers the request and closes the exchange, without blocking the calling event loop.
   *
   * @return false if this component does not serve the path; the caller then answers
   * @throws IOException if the client is gone
   */
  boolean serve(Exchange exchange) throws IOException;
}

package org.raftbroker.server.http;

import java.io.IOException;

/**
 * Lets another component serve pages on the HTTP port. The HTTP server's own threads only hand off
 * the request, so that a slow page never delays a health check or a scrape.
 */
@FunctionalInterface
public interface Pages {
  /** Serves no pages. */
  Pages NONE = exchange -> false;

  /**
   * Responds to the request and closes the exchange, without blocking the calling event loop.
   *
   * @return false if this component does not serve the path; the caller then responds
   * @throws IOException if the client has disconnected
   */
  boolean serve(Exchange exchange) throws IOException;
}

package org.raftbroker.server.http;

import tools.jackson.databind.json.JsonMapper;

/**
 * A fully buffered response, so that a failure while building it can still be returned as a 500.
 */
record Response(int status, String contentType, String body) {
  private static final JsonMapper JSON = new JsonMapper();

  static Response text(int status, String text) {
    return new Response(status, "text/plain; charset=utf-8", text + "\n");
  }

  static Response of(Readiness readiness) {
    return json(readiness.ready() ? 200 : 503, readiness);
  }

  static Response json(int status, Object value) {
    return new Response(status, "application/json", JSON.writeValueAsString(value) + "\n");
  }
}

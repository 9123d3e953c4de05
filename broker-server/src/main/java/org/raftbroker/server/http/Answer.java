package org.raftbroker.server.http;

import tools.jackson.databind.json.JsonMapper;

/**
 * A fully buffered response, so that a failure while building it can still be returned as a 500.
 */
record Answer(int status, String contentType, String body) {
  private static final JsonMapper JSON = new JsonMapper();

  static Answer text(int status, String text) {
    return new Answer(status, "text/plain; charset=utf-8", text + "\n");
  }

  static Answer of(Readiness readiness) {
    return json(readiness.ready() ? 200 : 503, readiness);
  }

  static Answer json(int status, Object value) {
    return new Answer(status, "application/json", JSON.writeValueAsString(value) + "\n");
  }
}

package org.raftbroker.server.http;

import java.util.List;
import org.raftbroker.cluster.health.NodeHealth;
import tools.jackson.databind.json.JsonMapper;

/**
 * A fully buffered response, so that a failure while building it can still be returned as a 500.
 */
record Response(int status, String contentType, String body) {
  private static final JsonMapper JSON = new JsonMapper();

  static Response text(int status, String text) {
    return new Response(status, "text/plain; charset=utf-8", text + "\n");
  }

  private record Readiness(boolean ready, List<String> reasons) {}

  static Response of(NodeHealth health) {

    return json(
        health.isReady() ? 200 : 503, new Readiness(health.isReady(), health.publicMessages()));
  }

  static Response json(int status, Object value) {
    return new Response(status, "application/json", JSON.writeValueAsString(value) + "\n");
  }
}

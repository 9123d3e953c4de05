package org.raftbroker.server.http;

import java.util.List;

/**
 * Whether clients should use this node. The reasons explain why the node is not ready or, if it is
 * ready, what is degraded.
 */
public record Readiness(boolean ready, List<String> reasons) {
  public Readiness {
    reasons = List.copyOf(reasons);
  }
}

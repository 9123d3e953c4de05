package org.raftbroker.server.membership.kubernetes;

import java.io.IOException;

/** The standard topology label of the Kubernetes node that runs this pod. Thread-safe. */
public final class ZoneLabel {
  private static final String LABEL = "topology.kubernetes.io/zone";

  private final String nodeName;
  private final ApiServer api;

  public ZoneLabel(KubernetesConfig config) {
    this.nodeName = config.nodeName();
    this.api =
        new ApiServer(
            config.api(),
            new ServiceAccount(config.serviceAccount()),
            "get on nodes, or set node.zone");
  }

  /** Returns the label's value; empty if the Kubernetes node has no such label. Blocks. */
  public String read() throws IOException {
    try {
      return api.find("/api/v1/nodes/" + nodeName)
          .orElseThrow(() ->
              new IOException("not found; set KUBERNETES_NODE_NAME to the pod's spec.nodeName"))
          .path("metadata")
          .path("labels")
          .path(LABEL)
          .asString("");
    } catch (IOException e) {
      throw new IOException(
          "cannot read the label %s of Kubernetes node %s (%s); keeping the last known zone"
              .formatted(LABEL, nodeName, e.getMessage()),
          e);
    }
  }
}

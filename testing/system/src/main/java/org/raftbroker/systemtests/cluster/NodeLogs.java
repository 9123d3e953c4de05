package org.raftbroker.systemtests.cluster;

/** Adds the ends of the nodes' logs to another failure. It is not a failure itself. */
public final class NodeLogs extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public NodeLogs(String lastLines) {
    super(lastLines, null, false, false);
  }
}

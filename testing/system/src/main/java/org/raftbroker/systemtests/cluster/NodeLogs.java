package org.raftbroker.systemtests.cluster;

/** Attaches the tails of the node logs to another exception. Does not itself indicate a failure. */
public final class NodeLogs extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public NodeLogs(String lastLines) {
    super(lastLines, null, false, false);
  }
}

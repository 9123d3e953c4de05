package org.raftbroker.raft;

/** Indicates that the contacted member is not the shard leader, and carries a leader hint. */
public final class NotLeaderException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final String leaderId;

  public NotLeaderException(int shard, String leaderId) {
    // Expected at each election, so it has no stack trace.
    super("shard " + shard + " is led by " + leaderId, null, false, false);
    this.leaderId = leaderId;
  }

  public String leaderId() {
    return leaderId;
  }
}

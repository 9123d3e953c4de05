package org.raftbroker.raft.write;

/** Indicates that the contacted member is not the shard leader, and carries a leader hint. */
public final class NotLeaderException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final String leaderId;

  public NotLeaderException(int shard, String leaderId) {
    // Omit the stack trace, because this exception is expected during every election.
    super("shard " + shard + " is led by " + leaderId, null, false, false);
    this.leaderId = leaderId;
  }

  public String leaderId() {
    return leaderId;
  }
}

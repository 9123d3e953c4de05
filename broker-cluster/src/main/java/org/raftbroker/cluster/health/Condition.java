package org.raftbroker.cluster.health;

/** A problem of one node. Code acts on the type; the message is only for operators. */
public record Condition(Type type, String message) {
  /** The kind of problem. The names appear in metrics and the admin API, so never rename them. */
  public enum Type {
    STOPPING(true),
    STARTING(true),
    NOT_JOINED(true),
    ARCHIVE_DISABLED(true),
    FENCED(true),
    SECURITY(true),
    CLOCK_UNUSABLE(true),
    SHARD_UNAVAILABLE(true),
    CATCHING_UP(true),
    WARMING_UP(true),
    SHARD_LEADERLESS(false),
    UNDER_REPLICATED(false),
    PEER_UNREACHABLE(false),
    CLOCK_SKEW(false),
    SLOW_DISK(false),
    PUBLISHES_REJECTED(false),
    ARCHIVE_DEGRADED(false),
    ERASURE_OVERDUE(false),
    STALLED_CLIENT(false),
    UPGRADE(false),
    FOREIGN_NODE(false),
    DUPLICATE_NODE(false),
    TASK_FAILING(false);

    private final boolean blocksReadiness;

    Type(boolean blocksReadiness) {
      this.blocksReadiness = blocksReadiness;
    }

    public boolean blocksReadiness() {
      return blocksReadiness;
    }

    /**
     * Returns whether only authorized callers may see the message, which may name a subject, client
     * or peer.
     */
    boolean isRestricted() {
      return this == PEER_UNREACHABLE
          || this == STALLED_CLIENT
          || this == FOREIGN_NODE
          || this == DUPLICATE_NODE
          || this == TASK_FAILING;
    }
  }
}

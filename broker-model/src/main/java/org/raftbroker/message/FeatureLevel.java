package org.raftbroker.message;

/**
 * The feature level: a number that determines which commands, rows, tables and rules a cluster may
 * use. A binary supports all levels from {@link #FIRST} to {@link #supported}. It writes only what
 * the cluster's level allows, so an older binary can read the data until the level is raised.
 *
 * <p>Every change to the data that replicas write requires a new level, even a bug fix. See
 * docs/reference/compatibility.md.
 */
public final class FeatureLevel {
  /** The feature level of release 1.0, and the initial level of an empty log. */
  public static final int FIRST = 1;

  /** The level of release 1.1, which introduces shard splits. */
  public static final int SPLITS = 2;

  /** The level of release 1.2, which bounds the work per log entry and isolates tenants. */
  public static final int ISOLATION = 3;

  /**
   * The level of release 1.3, which adds consistent recovery points, readable archive rows and the
   * message log.
   */
  public static final int RECOVERY = 4;

  /** The level of release 1.4, which adds atomic appends and a journal of all messages. */
  public static final int STREAMS = 5;

  /** The level of release 1.5, which adds incremental metadata snapshots and publisher epochs. */
  public static final int INCREMENTAL = 6;

  private FeatureLevel() {}

  /** Returns the highest level that this binary can read and write. */
  public static int supported() {
    return INCREMENTAL;
  }

  /**
   * Returns an error message stating that {@code what} requires a higher feature level than this
   * binary supports.
   */
  public static String tooHigh(String what, int level) {
    return String.format(
        "%s has feature level %s, but this version of RaftBroker supports only up to level %s; run"
            + " a newer version, because a rollback is impossible after an upgrade was finalized",
        what, level, supported());
  }

  /** Returns the error for a request that requires a higher feature level than the cluster's. */
  public static BrokerException tooLow(int needed, int level) {
    return new BrokerException(
        Reason.LEVEL_TOO_LOW,
        String.format(
            "this request requires feature level %s, but the cluster is at level %s; upgrade"
                + " all nodes, then run \"brokerctl cluster finalize\"",
            needed, level));
  }
}

package org.raftbroker.message;

/**
 * The feature level: one number that says which commands, rows, tables and rules a cluster may use.
 * A program supports all levels from {@link #FIRST} to {@link #supported}. It writes only what the
 * cluster's level allows, so an older program can read it until the level rises.
 *
 * <p>Each change of what replicas write needs a new level, including a corrected rule. See
 * docs/reference/compatibility.md.
 */
public final class FeatureLevel {
  /** The level of release 1.0, and of an empty log. */
  public static final int FIRST = 1;

  /** The level of release 1.1, from which on shards can be split. */
  public static final int SPLITS = 2;

  /** The level of release 1.2, which bounds the work per log entry and isolates tenants. */
  public static final int ISOLATION = 3;

  private FeatureLevel() {}

  /** Returns the highest level that this program can read and write. */
  public static int supported() {
    return ISOLATION;
  }

  /** Returns the explanation why this program cannot use {@code what}, which has a higher level. */
  public static String tooHigh(String what, int level) {
    return String.format(
        "%s has feature level %s, but this version of RaftBroker supports only up to level %s; run"
            + " a newer version, because a rollback is impossible after an upgrade was finalized",
        what, level, supported());
  }

  /** Returns the refusal of a request that needs a higher level than the cluster has. */
  public static BrokerException tooLow(int needed, int level) {
    return new BrokerException(
        Reason.LEVEL_TOO_LOW,
        String.format(
            "this request needs feature level %s, but the cluster has level %s; upgrade all nodes,"
                + " then run \"brokerctl cluster finalize\"",
            needed, level));
  }
}

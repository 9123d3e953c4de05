package org.apache.ratis.server.impl;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;

/**
 * Evicts unapplied log entries from Ratis' memory. Ratis holds every entry that a follower has in
 * its log but not yet in its store, without any limit, so a follower with a slow store runs out of
 * memory. Ratis has no setting for this, and only this package can access the class that holds the
 * entries.
 */
public final class UnappliedEntries {
  private UnappliedEntries() {}

  /** Removes an entry from memory; Ratis reads it back from the log to apply it. */
  public static void release(RaftServer.Division division, TermIndex entry) {
    ((RaftServerImpl) division).getTransactionManager().remove(entry);
  }
}

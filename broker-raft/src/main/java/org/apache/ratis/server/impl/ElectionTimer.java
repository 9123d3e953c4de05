package org.apache.ratis.server.impl;

import org.apache.ratis.server.RaftServer;

/** Exposes a follower's election timer, which only this package can access. */
public final class ElectionTimer {
  private ElectionTimer() {}

  /** Restarts the timer, as a heartbeat does. Has no effect on a leader or a candidate. */
  public static void reset(RaftServer.Division division) {
    // Unlike the append types, this update type does not change the count of operations in
    // progress.
    ((RaftServerImpl) division).updateLastRpcTime(FollowerState.UpdateType.REQUEST_VOTE);
  }
}

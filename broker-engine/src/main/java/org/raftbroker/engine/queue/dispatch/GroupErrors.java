package org.raftbroker.engine.queue.dispatch;

import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/** Creates group-related errors. */
public final class GroupErrors {
  private GroupErrors() {}

  public static BrokerException groupNotFound(String name) {
    return new BrokerException(
        Reason.GROUP_NOT_FOUND,
        "group %s does not exist; create it with \"brokerctl groups create\""
            .formatted(Subject.shown(name)));
  }

  /** Returns the error for a shard that cannot currently serve groups. */
  public static BrokerException noLeader(int shard, String why) {
    return new BrokerException(
        Reason.NO_QUORUM,
        "shard "
            + shard
            + " has no leader that can serve consumer groups: "
            + why
            + "; retry later");
  }
}

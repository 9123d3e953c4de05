package org.raftbroker.server.grpc.call;

import java.util.List;
import java.util.Locale;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Caller;

/** Authorizes access to consumer groups, based on their subjects. */
public final class GroupAccess {
  private GroupAccess() {}

  /**
   * Returns a group if the caller has the required permission on all of the group's subjects;
   * otherwise throws.
   */
  public static Group permitted(Caller caller, Action action, Group group) {
    if (!isVisible(caller, group.subjects())) {
      // Throw a generic error, because the standard permission error would reveal subject names
      // that the caller must not see.
      throw new BrokerException(
          Reason.NOT_PERMITTED,
          "%s has no permission on the subjects of group \"%s\"; an administrator can grant \"%s\" with \"brokerctl permissions grant\""
              .formatted(
                  caller.principal().name(), group.name(), action.name().toLowerCase(Locale.ROOT)));
    }
    group.patterns().forEach(pattern -> caller.require(action, pattern));
    return group;
  }

  /** Returns whether the caller may see all of the given subjects or patterns. */
  public static boolean isVisible(Caller caller, List<String> subjects) {
    List<SubjectPattern> visible = caller.visible();
    return subjects.stream()
        .map(SubjectPattern::accepted)
        .allMatch(wanted -> visible.stream().anyMatch(own -> own.covers(wanted)));
  }
}

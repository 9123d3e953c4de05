package org.raftbroker.storage;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/** Point lookups of a shard's group rows. May access the disk. */
public interface GroupView {
  /** Returns a group, or null if it does not exist. */
  @Nullable Group group(String name);

  /** Returns the groups that match a subject. Never accesses the disk. */
  List<Group> groupsOf(Subject subject);

  /** Returns a subject's entry in the pending-work index, or null if it has none. */
  @Nullable Pending pending(Group group, Subject subject);

  /** Returns a copy of a group's cursor in a subject, which the caller may change. */
  Cursor cursor(Group group, Subject subject);

  /** Returns a dead letter with its body and headers, or null if it does not exist. */
  @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id);

  /** Returns a message's timer, or null if it has none. */
  Cursor.@Nullable Open timer(Group group, Subject subject, long id);
}

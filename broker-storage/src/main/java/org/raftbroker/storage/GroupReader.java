package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Timers;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * Reads a replica's consumer groups and their progress in each subject. See {@code ShardReader} for
 * the threading and error contract.
 */
public interface GroupReader extends GroupView, SubjectReader {
  /** Returns groups in name order, starting after {@code afterName}. Never accesses the disk. */
  List<Group> groups(String afterName, int limit);

  /** Returns the groups whose scan for pre-existing work is incomplete, in name order. */
  List<Group> searchingGroups();

  /**
   * Returns the cost of updating groups for a subject: the number of matching group patterns, plus
   * a fractional cost for each pattern comparison. Never accesses the disk.
   */
  int fanOut(Subject subject);

  /**
   * Returns entries of one bucket of the pending-work index, in order, starting at the given
   * position. A subject whose entry moves within the listed range during the call is listed exactly
   * once, at its old or new position. Separate calls may miss or repeat such a subject.
   *
   * @param limit the maximum number of entries, at least 1
   */
  List<Pending> pending(Pending from, int limit);

  /** Returns the generation of each worker that may hold leases in a group, keyed by session ID. */
  Map<Long, Long> workers(Group group);

  /**
   * Returns the last failures of unsettled messages, ordered by subject and ID, after the given
   * position.
   */
  List<Failure> failures(Group group, String afterSubject, long afterId, int limit);

  /**
   * Returns why the last attempt of an unsettled message failed, or empty if no reason is known.
   */
  String lastFailure(Group group, Subject subject, long id);

  /**
   * Returns dead letters without bodies and headers, ordered by subject and ID, after the given
   * position.
   */
  List<LogDeadLetter> deadLetters(Group group, String afterSubject, long afterId, int limit);

  /**
   * Returns the total size of the dead letters whose subjects start with a prefix. Resent dead
   * letters count until they are settled. Beyond the first 16 MiB, the result is an estimate of the
   * size on disk.
   */
  long deadLetterBytes(String prefix);

  /** Returns the first resent dead letter in a range of IDs, or null if there is none. */
  @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId);

  /** Returns a cursor's timers, starting at the given position. */
  List<Cursor.Open> timers(
      Group group, Subject subject, Timers.Order order, Cursor.Open from, int limit);

  /**
   * Returns a cursor's open IDs and timers in ID order. A message that moves between the two during
   * the call is not missed.
   */
  List<Cursor.Open> unsettled(Group group, Subject subject, long fromId, int limit);

  record Failure(Subject subject, long id, String reason) {}
}

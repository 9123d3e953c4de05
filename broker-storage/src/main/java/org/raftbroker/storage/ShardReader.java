package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.retention.Retention;

/**
 * Reads this replica's applied state. Thread-safe; each call sees a consistent state that is at
 * least as new as the last entry whose {@code onApplied} began before the call. May access the
 * disk, except where noted. Expired messages are returned until they are removed, so the caller
 * must check their expiration times.
 *
 * <p>Every method throws {@link StoreException} if the disk fails or a checksum does not match;
 * nothing partial is returned.
 *
 * <p>After a split, listings omit the {@linkplain SplitState foreign} subjects, except for the
 * backlog and the journal. The results of point lookups for foreign subjects are undefined.
 */
public interface ShardReader extends GroupView {
  /**
   * Returns the subject's highest ID on this replica, or 0 if none. Never accesses the disk for a
   * recently used subject.
   */
  default long head(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 0 : state.lastId();
  }

  /** Returns the message with this ID, or null if it does not exist or is unreadable. */
  @Nullable StoredMessage message(Subject subject, long id);

  /**
   * Like {@link #message}, but reads only memory, for threads that must not wait for a disk.
   *
   * @return {@link #NOT_IN_MEMORY} if a disk read is required
   */
  @Nullable StoredMessage messageInMemory(Subject subject, long id);

  /**
   * Returns the ID up to which a subject's messages are read from the archive. Messages can be
   * evicted at any time, so a caller that does not find a message must call this
   * <em>afterwards</em>.
   */
  default long evictedId(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 0 : state.evictedId();
  }

  /**
   * Returns a subject's evicted ranges in ID order, starting with the first range that ends at or
   * after {@code fromId}.
   */
  List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit);

  /** Returns the evicted range that contains an ID, or null if there is none. */
  default @Nullable EvictedRange evictedRange(Subject subject, long id) {
    return evictedRanges(subject, id, 1).stream()
        .filter(range -> range.fromId() <= id)
        .findAny()
        .orElse(null);
  }

  /** Returns the shard's feature level. Never accesses the disk. */
  int level();

  /** Returns the first readable ID, archived or not, or 1 for an unknown subject. */
  default long firstId(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 1 : state.firstId();
  }

  /**
   * Returns the subject's state, or null if it never existed. A deleted subject still has a state.
   */
  @Nullable SubjectState subject(Subject subject);

  /** Returns the subject's settings, without the limits of its retention policy. */
  SubjectSettings settings(Subject subject);

  /** Returns the retention policies. Never accesses the disk. */
  Retention retention();

  /** Returns the subject's settings together with the limits of its retention policy. */
  default SubjectSettings limits(Subject subject) {
    return retention().limits(subject, settings(subject));
  }

  /**
   * Returns the subject's maximum body size (0 for no limit), or empty if a disk read is required.
   */
  OptionalInt maxBodyBytesInMemory(Subject subject);

  /**
   * Returns subjects, including deleted subjects, sorted by name in UTF-8 byte order.
   *
   * @param afterName the exclusive lower bound on names; empty to start at the beginning
   */
  List<KnownSubject> subjects(String prefix, String afterName, int limit);

  /** Returns subjects that have unreadable messages to remove, in order of first use. */
  List<KnownSubject> removalsDue(int limit);

  /**
   * Returns subjects that have unreadable messages in the archive. Subjects without a backup hold
   * come first, followed by the remaining subjects, oldest hold first.
   *
   * @param after the last state of the previous page; null for the first page
   * @param heldBeforeMillis excludes holds that started at or after this time
   */
  List<KnownSubject> archiveRemovalsDue(
      @Nullable SubjectState after, long heldBeforeMillis, int limit);

  /**
   * Returns subjects with messages that may outlive their maximum age, in order of first use.
   *
   * @param afterNumber the exclusive lower bound on subject numbers; 0 to start at the beginning
   */
  List<AgingSubject> aging(long afterNumber, int limit);

  /**
   * A subject whose maximum age is enforced by purges. Below feature level 3, this applies only up
   * to {@code upToId}.
   */
  record AgingSubject(Subject subject, long number, long upToId) {}

  record KnownSubject(Subject subject, SubjectState state, SubjectSettings settings) {}

  /** Returns the log time, which is an upper bound on all publish times. */
  long lastTimeMillis();

  /** Returns the reserved range that contains {@code id}, or null if the ID was not reserved. */
  default Changes.@Nullable ReservedRange reservedRange(Subject subject, long id) {
    Changes.ReservedRange next = nextReservedRange(subject, id);
    return next != null && next.fromId() <= id ? next : null;
  }

  /** Returns the first reserved range that ends at or after an ID, or null if there is none. */
  Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId);

  default boolean isReserved(Subject subject, long id) {
    return reservedRange(subject, id) != null;
  }

  /**
   * Returns messages of one subject in ID order, from {@code fromId} on.
   *
   * @param fromId the first ID to read, at least 1; it need not exist
   * @param maxBytes stop once the frames add up to this many bytes; one message is returned even if
   *     it alone is larger
   * @return messages in ascending ID order, with gaps where IDs were reserved or messages removed;
   *     empty past the last message. Messages that a purge or a limit made unreadable are not
   *     returned, even if they still exist
   */
  default List<StoredMessage> read(Subject subject, long fromId, int maxBytes) {
    return stored(subject, Math.max(fromId, firstId(subject)), maxBytes);
  }

  /** Like {@link #read}, including unreadable messages that still exist. */
  List<StoredMessage> stored(Subject subject, long fromId, int maxBytes);

  /** Returns the first ID that was published at or after {@code timeMillis}; head + 1 if none. */
  long firstIdAtOrAfter(Subject subject, long timeMillis);

  /** Returns the shard's archive state. Never accesses the disk. */
  ArchiveState archive();

  /** Returns the state of the last split. Never accesses the disk. */
  SplitState split();

  /** Returns the cluster map, if this shard stores it; initially {@link VersionedMap#NONE}. */
  VersionedMap clusterMap();

  /**
   * Returns the oldest part of the backlog, in log order and in whole entries.
   *
   * @param afterIndex the exclusive lower bound on log indexes; -1 to start at the beginning
   * @param maxMessages stop after the entry that brings the total to this many messages; a range
   *     without messages counts as one message
   * @param maxBytes stop after the entry that brings the total frame size to this many bytes
   */
  List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes);

  /**
   * Returns whether the store contains data to remove, because the data has expired, was purged or
   * exceeds a limit.
   */
  boolean hasRemovable(long nowMillis);

  /** Returns the groups whose scan for pre-existing work is incomplete, in name order. */
  List<Group> searchingGroups();

  /**
   * Returns entries of one bucket of the pending-work index, in order, starting at the given
   * position. Entries that change during the call may be missing or out of date.
   */
  List<Pending> pending(Pending from, int limit);

  /** Returns the generation of each worker that may hold leases in a group, keyed by session ID. */
  Map<Long, Long> workers(Group group);

  /** Returns the first resent dead letter in a range of IDs, or null if there is none. */
  @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId);

  /**
   * Returns the last failures of unsettled messages, ordered by subject and ID, after the given
   * position.
   */
  List<Failure> failures(Group group, String afterSubject, long afterId, int limit);

  record Failure(Subject subject, long id, String reason) {}

  /** Returns groups in name order, starting after {@code afterName}. Never accesses the disk. */
  List<Group> groups(String afterName, int limit);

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

  /**
   * Returns the cost of updating groups for a subject: the number of matching group patterns, plus
   * a fractional cost for each pattern comparison. Never accesses the disk.
   */
  int fanOut(Subject subject);

  /** Returns the position after the last applied entry. Never accesses the disk. */
  JournalPosition journalEnd();

  /**
   * Returns the next part of the journal, in whole entries.
   *
   * @param maxRuns stop after the entry that brings the number of matching ID ranges to this limit
   * @return null if the journal no longer reaches back to {@code from}
   */
  @Nullable JournalPage journal(JournalPosition from, Predicate<Subject> wanted, int maxRuns);

  /** The sentinel returned when a lookup cannot be served from memory. */
  StoredMessage NOT_IN_MEMORY = new StoredMessage(new Subject("not.in.memory"), 0, 0, new byte[0]);
}

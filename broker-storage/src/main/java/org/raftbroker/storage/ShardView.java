package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Timers;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * The shard state against which the next entry is applied. Read on the shard's apply thread,
 * between two writes. All results depend only on the entries applied so far, so every replica gets
 * the same results.
 */
public interface ShardView extends MetadataView, GroupView {
  /** See {@link TierReader#evictedRanges}. */
  List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit);

  /** Returns the subject's state, or null if nothing was ever published or reserved on it. */
  @Nullable SubjectState subject(Subject subject);

  /** Returns all tracked origins (producer sessions). There are a few per node. */
  Map<Long, OriginState> origins();

  /**
   * Returns the state of a key, or null if it is unknown, or has expired at {@code nowMillis}.
   *
   * @param subject null for a key of the shard itself, which both halves keep after a split
   */
  @Nullable KeyState key(@Nullable Subject subject, String key, long nowMillis);

  /** Returns messages that have expired at {@code nowMillis}, earliest expiry first. */
  List<ExpiringMessage> expiredMessages(long nowMillis, int limit);

  /** Returns the rows with keys that have expired at {@code nowMillis}, earliest first. */
  List<ExpiringKeys> expiredKeys(long nowMillis, int limit);

  /** Returns the unarchived ranges of the entries up to {@code upToIndex}, in log order. */
  List<BacklogRange> backlog(long upToIndex);

  /** See {@link TierReader#backlog}. */
  List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes);

  SubjectSettings settings(Subject subject);

  /**
   * Returns subjects in name order, starting after {@code afterName}. Includes deleted subjects and
   * subjects that a split has moved to another shard.
   */
  List<Subject> allSubjects(String afterName, int limit);

  /**
   * Like {@link GroupReader#deadLetters}, but includes subjects that a split has moved to another
   * shard.
   */
  List<LogDeadLetter> allDeadLetters(Group group, String afterSubject, long afterId, int limit);

  /** See {@link GroupReader#groups}. */
  List<Group> groups(String afterName, int limit);

  /** Returns the groups whose scan for pre-existing work is incomplete, in name order. */
  List<Group> searchingGroups();

  /**
   * Returns those of the subjects in which a group has neither a cursor nor pending work. Reads all
   * rows between the first and the last subject, so they should be adjacent.
   *
   * @param subjects subjects in name order
   */
  Set<Subject> untouched(Group group, List<Subject> subjects);

  /** See {@link SubjectReader#subjects}. */
  List<KnownSubject> subjects(String prefix, String afterName, int limit);

  /** See {@link MessageReader#firstIdAtOrAfter}. */
  long firstIdAtOrAfter(Subject subject, long timeMillis);

  /**
   * Returns a subject's first reserved range that ends at or after an ID, or null if there is none.
   */
  Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId);

  /** Returns how many of a subject's IDs in a range are reserved. */
  long reservedIds(Subject subject, long fromId, long toId);

  /**
   * Returns the last size mark at or after {@code fromId} whose cumulative size does not exceed the
   * given byte count, or null if there is none.
   */
  Changes.@Nullable SizeMark lastSizeMark(Subject subject, long fromId, long maxPublishedBytes);

  /**
   * Returns unreadable or evicted messages that are still in the store. The ranges are grouped by
   * subject, in order of each subject's first use. A subject that retains no messages is returned
   * as a single range, and counts as one zero-byte message towards the limits.
   *
   * @param maxMessages stop after this many messages; the last range then ends before its subject's
   *     first ID
   * @param maxBytes stop when the frames add up to this many bytes
   */
  List<Changes.RemovedRange> unreadable(int maxMessages, long maxBytes);

  /** Returns the ID up to which messages may outlive the subject's maximum age, or 0 if none do. */
  long agingId(Subject subject);

  /**
   * A row of the expiry index.
   *
   * @param subject the subject, or null if its state was deleted
   * @param frameBytes the frame size, or 0 if the row represents the {@link EvictedRange} that
   *     begins at the ID
   * @param framePosition where the store keeps the frame, which saves it a lookup
   */
  record ExpiringMessage(
      @Nullable Subject subject,
      long subjectNumber,
      long id,
      long expiresAtMillis,
      int frameBytes,
      long framePosition) {
    public static final long UNKNOWN_POSITION = Long.MIN_VALUE;

    public boolean isEvictedRange() {
      return frameBytes == 0;
    }
  }

  /**
   * A row of idempotency keys that share a subject and a prefix.
   *
   * @param dueMillis the log time at which some of the row's keys expire
   */
  record ExpiringKeys(long subjectNumber, String beginning, long dueMillis) {}

  /** Returns a cursor's timers, starting at the given position. */
  List<Cursor.Open> timers(
      Group group, Subject subject, Timers.Order order, Cursor.Open from, int limit);
}

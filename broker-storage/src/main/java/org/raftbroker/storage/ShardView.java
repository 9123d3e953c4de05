package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.retention.Retention;

/**
 * The state of a shard as the next entry finds it. Read on the shard's apply thread, between two
 * writes. All results depend only on the entries applied so far, so every replica gets the same.
 */
public interface ShardView extends GroupView {
  /** Returns the highest leader time of all applied entries; 0 before the first. */
  long lastTimeMillis();

  /** Returns the feature level, which decides the rules for the next entry. */
  int level();

  /** Does what {@link ShardReader#evictedRanges} does. */
  List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit);

  /** Returns the highest subject number given so far. */
  long lastSubjectNumber();

  /** Returns the subject's state; null if nothing was ever published or reserved on it. */
  @Nullable SubjectState subject(Subject subject);

  /** Returns every origin that is remembered: a few for each node. */
  Map<Long, OriginState> origins();

  /** Returns the state of a key; null if it is unknown, or has expired at {@code nowMillis}. */
  @Nullable KeyState key(Subject subject, String key, long nowMillis);

  /** Returns messages that have expired at {@code nowMillis}, the longest expired first. */
  List<ExpiringMessage> expiredMessages(long nowMillis, int limit);

  /** Returns where keys must be forgotten at {@code nowMillis}, the longest due first. */
  List<ExpiringKeys> expiredKeys(long nowMillis, int limit);

  ArchiveState archive();

  /** Returns the cluster map, if this shard keeps it. */
  VersionedMap clusterMap();

  /** Returns what is not archived yet of the entries up to {@code upToIndex}, in log order. */
  List<BacklogRange> backlog(long upToIndex);

  /** Does what {@link ShardReader#backlog} does. */
  List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes);

  SubjectSettings settings(Subject subject);

  Retention retention();

  SplitState split();

  /** Returns subjects by name, including foreign and deleted ones, after {@code afterName}. */
  List<Subject> allSubjects(String afterName, int limit);

  /** Does what {@link ShardReader#deadLetters} does, including those of foreign subjects. */
  List<LogDeadLetter> allDeadLetters(Group group, String afterSubject, long afterId, int limit);

  /** Does what {@link ShardReader#groups} does. */
  List<Group> groups(String afterName, int limit);

  /** Returns the groups whose search for older work is not finished, by name. */
  List<Group> searchingGroups();

  /** Does what {@link ShardReader#subjects} does. */
  List<ShardReader.KnownSubject> subjects(String prefix, String afterName, int limit);

  /** Does what {@link ShardReader#firstIdAtOrAfter} does. */
  long firstIdAtOrAfter(Subject subject, long timeMillis);

  /** Returns a subject's first reserved run that ends at or after an id; null if there is none. */
  Changes.@Nullable ReservedRange nextReservedRun(Subject subject, long fromId);

  /** Returns how many of a subject's ids in a range are reserved. */
  long reservedIds(Subject subject, long fromId, long toId);

  /** Returns the last size mark at or after an id with at most so many bytes; null if none. */
  Changes.@Nullable SizeMark lastSizeMark(Subject subject, long fromId, long maxPublishedBytes);

  /**
   * Returns unreadable or evicted messages that are still in the store, by subject, in order of
   * first use. A subject that keeps no message is returned whole, and counts as one message without
   * bytes.
   *
   * @param maxMessages stop there; the last run then ends before its subject's first id
   * @param maxBytes stop when the frames add up to this many bytes
   */
  List<Changes.RemovedRange> unreadable(int maxMessages, long maxBytes);

  /** Returns up to which id messages may outlive the subject's maximum age; 0 if none do. */
  long agingId(Subject subject);

  /**
   * A row of the expiry index.
   *
   * @param subject null if it was forgotten
   * @param frameBytes 0 if the row stands for the {@link EvictedRange} that begins at the ID
   */
  record ExpiringMessage(
      @Nullable Subject subject,
      long subjectNumber,
      long id,
      long expiresAtMillis,
      int frameBytes) {
    public boolean isEvictedRange() {
      return frameBytes == 0;
    }
  }

  /**
   * Idempotency keys of a subject with the same beginning, which the store keeps together.
   *
   * @param dueMillis log time from which some of them must be forgotten
   */
  record ExpiringKeys(long subjectNumber, String beginning, long dueMillis) {}
}

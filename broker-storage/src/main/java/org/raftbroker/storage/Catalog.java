package org.raftbroker.storage;

import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;

/**
 * The record of what is archived, shared by all nodes: the subjects, and how far each shard's log
 * is archived. Thread-safe; every method blocks until the database responds, and throws {@link
 * ArchiveException} if it does not.
 */
public interface Catalog extends AutoCloseable {
  /**
   * Returns a shard's archiving progress, or empty if the shard was never initialized.
   *
   * @throws ArchiveException if the catalog belongs to another cluster or has a different shard
   *     count
   */
  Optional<ArchivedShard> shard(int shard);

  /** Returns the archive ID that the catalog belongs to, or empty if it has not been claimed. */
  String archiveId();

  /**
   * Migrates the catalog to feature level 3, and records its owner unless it already has an owner.
   *
   * @throws ArchiveException if the database fails, or the catalog belongs to another archive
   */
  void claim(String archiveId);

  /**
   * Returns whether the catalog has been claimed.
   *
   * @throws ArchiveException if the database fails, or the catalog belongs to another archive
   */
  boolean isClaimedBy(String archiveId);

  /**
   * Starts a shard's first incarnation. Idempotent.
   *
   * @throws ArchiveException if a newer incarnation, or a different incarnation with the same
   *     number, has started
   */
  void open(int shard, Incarnation incarnation);

  /**
   * Records one archiver step (a batch of archived log entries) in a single transaction. Has no
   * effect unless the step advances the recorded progress; a stale leader may send such an outdated
   * step.
   *
   * @throws ArchiveException if the database fails, the step's incarnation is not the latest, or
   *     the catalog is missing an earlier step
   */
  void record(ArchiveStep step);

  /**
   * Brings the catalog up to a shard's archived index if the catalog is empty or has lost updates,
   * for example in a database failover. Uses one transaction, so that a second failover cannot keep
   * only some of the pages. After a recovery, it also replaces the rows of the previous
   * incarnation, whose archivers are rejected from then on.
   *
   * @param range the hash range of the shard's store; the full range if the shard was never split
   * @param recoveryPointMillis see {@link ArchiveStep}
   * @param pages the shard's whole state; read only if the catalog is behind
   * @param isForgotten tests whether a subject listed in the catalog belongs to this shard but no
   *     longer exists
   * @return whether the catalog was behind
   * @throws ArchiveException if the database fails, or the shard's incarnation is not the latest
   */
  boolean resynchronize(
      int shard,
      HashRange range,
      ArchiveState state,
      long nowMillis,
      long recoveryPointMillis,
      Iterator<Page> pages,
      Predicate<Subject> isForgotten);

  /** One page of a shard's state for resynchronization. Values are absolute, not deltas. */
  record Page(List<ArchivedSubject> subjects, List<Changes.ReservedRange> reserved) {}

  /**
   * Migrates the tables to a feature level. Afterwards, broker versions that lack any of the
   * applied migrations reject the catalog. Blocks; idempotent.
   */
  void raiseLevel(int level);

  /**
   * Fails unless a restored cluster may use this catalog. Blocks.
   *
   * @param archiveId the restored cluster's archive ID; empty if it had none
   * @param takesOver whether the restored cluster replaces the original; false for a recovery drill
   */
  void requireRestorable(String archiveId, boolean takesOver);

  /** Returns the tables for disaster recovery, which use this catalog's connections. */
  RecoveryTables recoveryTables();

  /**
   * Returns a page of an initial shard's subjects in name order, including subjects that splits
   * have moved to other shards.
   *
   * @param afterName the last name of the previous page; empty for the first page
   */
  List<ArchivedSubject> subjects(int shard, String afterName, int limit);

  /**
   * Returns the reserved ranges of the given subjects in ID order. Subjects without reservations
   * are omitted.
   */
  Map<Subject, List<Changes.ReservedRange>> reserved(List<Subject> subjects);

  @Override
  void close();

  /**
   * A shard's archiving progress.
   *
   * @param incarnation number of the newest incarnation
   * @param archivedIndex log index of the last entry that is completely archived; -1 if none
   * @param archivedAtMillis the recovery point of that index; 0 if none was recorded
   * @param backlogMessages the number of unarchived messages at that time
   */
  record ArchivedShard(
      int shard,
      long incarnation,
      long archivedIndex,
      long archivedAtMillis,
      long backlogMessages,
      long subjects) {}

  /**
   * A subject's archiving state in the catalog.
   *
   * @param lastId the highest ID in use when this state was recorded; at least {@code archivedId}
   * @param archivedId every message up to this ID is in the archive, or expired before it was
   *     archived
   * @param archivedMessageId the highest ID up to {@code archivedId} that belongs to a message; 0
   *     if none. In an archiver step, 0 also means that the step archives no message: the recorded
   *     value is then left unchanged
   * @param messages the number of retained archived messages
   * @param bytes the total frame size of those messages; an estimate if older messages were removed
   * @param firstId the lowest readable ID
   * @param createdAtMillis when the subject was created; 0 if it was deleted
   * @param removedId see {@link SubjectState#archiveRemovedId}; valid only if {@link
   *     #defersRemovals}
   * @param expiringId see {@link SubjectState#expiringId}
   */
  record ArchivedSubject(
      Subject subject,
      long lastId,
      long archivedId,
      long archivedMessageId,
      int archivedChecksum,
      long messages,
      long bytes,
      long firstId,
      long createdAtMillis,
      SubjectSettings settings,
      long removedId,
      long expiringId) {
    /** Creates a row without the columns of feature level 4. */
    public ArchivedSubject(
        Subject subject,
        long lastId,
        long archivedId,
        long archivedMessageId,
        int archivedChecksum,
        long messages,
        long bytes,
        long firstId,
        long createdAtMillis,
        SubjectSettings settings) {
      this(
          subject,
          lastId,
          archivedId,
          archivedMessageId,
          archivedChecksum,
          messages,
          bytes,
          firstId,
          createdAtMillis,
          settings,
          0,
          SubjectState.Tier.UNTRACKED);
    }

    /** See {@link SubjectState#defersRemovals}. */
    public boolean defersRemovals() {
      return expiringId != SubjectState.Tier.UNTRACKED;
    }
  }

  /**
   * A progress update from a shard's archiver. It states that all log entries after {@code
   * afterIndex}, up to {@code upToIndex}, have been archived.
   *
   * @param afterIndex the log index at which the previous step ended; -1 if there was none
   * @param forgotten the subjects to delete before {@code subjects} are written
   * @param subjects the subjects that the step changed, with absolute values
   * @param reserved ranges of reserved IDs that are new or were extended
   * @param backlogMessages the number of messages that are not archived yet
   * @param recoveryPointMillis the log time up to which all messages are archived after this step
   */
  record ArchiveStep(
      int shard,
      Incarnation incarnation,
      long afterIndex,
      long upToIndex,
      List<Subject> forgotten,
      List<ArchivedSubject> subjects,
      List<Changes.ReservedRange> reserved,
      long backlogMessages,
      long atMillis,
      long recoveryPointMillis) {
    public ArchiveStep {
      forgotten = List.copyOf(forgotten);
      subjects = List.copyOf(subjects);
      reserved = List.copyOf(reserved);
    }
  }
}

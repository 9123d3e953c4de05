package org.raftbroker.storage;

import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.message.Subject;
import org.raftbroker.retention.Retention;

/**
 * A shard's stored state for one subject.
 *
 * @param number the subject's shard-local number, assigned from 1 in order of first use
 * @param createdAtMillis the log time at which the subject was created, or 0 for a deleted subject,
 *     which retains only its IDs
 * @param tier the tiering state; null if there is no archive or the feature level is below 3. Below
 *     that level, a message leaves the store as soon as it is archived
 */
public record SubjectState(
    long number,
    long createdAtMillis,
    Head head,
    Stored stored,
    Archived archived,
    Kept kept,
    @Nullable Tier tier) {

  /**
   * The subject's highest assigned ID.
   *
   * @param messageId the highest ID that was assigned to a message rather than reserved; 0 if none
   * @param checksum running CRC-32C up to that message, see {@code MessageResponse.checksum}
   * @param reservedFrom first ID of the reserved range that ends at the head; 0 if the head is a
   *     message
   * @param millis an upper bound on the log time at which the last ID was assigned; 0 if no ID was
   *     assigned
   */
  public record Head(long id, long messageId, int checksum, long reservedFrom, long millis) {
    static final Head NONE = new Head(0, 0, 0, 0, 0);
  }

  /**
   * The messages in the store, including those awaiting removal. {@code bytes} is their total frame
   * size.
   */
  public record Stored(long messages, long bytes) {
    static final Stored NOTHING = new Stored(0, 0);

    Stored with(long moreMessages, long moreBytes) {
      return new Stored(messages + moreMessages, bytes + moreBytes);
    }
  }

  /**
   * Cumulative archive totals, covering every message up to {@code id} (0 if none).
   *
   * @param changedIndex the last log entry with a change that the catalog must store, other than
   *     new IDs; 0 if none
   */
  public record Archived(long id, long messages, long bytes, long changedIndex) {
    static final Archived NOTHING = new Archived(0, 0, 0, 0);
  }

  /**
   * The messages retained after purges and limits.
   *
   * @param firstId the lowest readable ID; at least 1
   * @param messages the number of messages published from {@code firstId} on
   * @param removedId the ID up to which messages have been removed from the store and, without a
   *     {@link Tier}, also from the archive
   * @param publishedBytes the size of all frames that were ever published
   * @param gaps the recovery gaps from {@code firstId} on, in ID order
   */
  public record Kept(
      long firstId, long messages, long removedId, long publishedBytes, List<Gap> gaps) {
    static final Kept ALL = new Kept(1, 0, 0, 0);

    public Kept {
      gaps = List.copyOf(gaps);
    }

    public Kept(long firstId, long messages, long removedId, long publishedBytes) {
      this(firstId, messages, removedId, publishedBytes, List.of());
    }
  }

  /**
   * A range of IDs that a recovery skipped. The archive may still contain rolled-back messages with
   * these IDs.
   */
  public record Gap(long fromId, long toId) {}

  /**
   * Keeps removed messages in the archive, because a restore to an earlier time needs them.
   *
   * @param sinceMillis a log time by which all messages up to {@code toId} had been removed
   * @param isForBackups whether backups refer to the messages. Otherwise, only metadata snapshots
   *     do
   */
  public record Hold(long toId, long sinceMillis, boolean isForBackups) {
    public static final Hold NONE = new Hold(0, 0, false);

    /** Returns the time after which backups do not need the messages; 0 if no backup does. */
    public long backupMillis() {
      return isForBackups ? sinceMillis : 0;
    }
  }

  /**
   * How a subject's messages are divided between the store and the archive.
   *
   * @param evictedId messages up to this ID are read from the archive, later ones from the store
   * @param removedId the ID up to which messages have been removed from the archive
   * @param uncheckedFromId the first ID that was evicted without an {@link EvictedRange} being
   *     recorded, either below feature level 3 or before a recovery
   * @param uncheckedToId the last such ID; less than {@code uncheckedFromId} if there is none
   * @param expiresByMillis the time by which all messages in the evicted ranges have expired
   * @param backlogBytes the size of the frames that are not archived yet
   * @param expiringId no message after this ID expires; {@link #UNTRACKED} below feature level 4
   */
  public record Tier(
      long evictedId,
      long removedId,
      long uncheckedFromId,
      long uncheckedToId,
      long expiresByMillis,
      long backlogBytes,
      Hold hold,
      long expiringId) {
    public static final long UNTRACKED = -1;

    Tier plusBacklog(long bytes) {
      return new Tier(
          evictedId,
          removedId,
          uncheckedFromId,
          uncheckedToId,
          expiresByMillis,
          backlogBytes + bytes,
          hold,
          expiringId);
    }
  }

  /** Creates a state without a {@link Tier}. */
  public SubjectState(
      long number, long createdAtMillis, Head head, Stored stored, Archived archived, Kept kept) {
    this(number, createdAtMillis, head, stored, archived, kept, null);
  }

  public static SubjectState first(long number, long createdAtMillis) {
    return new SubjectState(
        number, createdAtMillis, Head.NONE, Stored.NOTHING, Archived.NOTHING, Kept.ALL);
  }

  /**
   * Returns the state of a new subject whose IDs start above {@code idFloor}. Lower IDs are treated
   * as assigned and already removed.
   */
  public SubjectState above(long idFloor) {
    return idFloor == 0
        ? this
        : new SubjectState(
            number,
            createdAtMillis,
            new Head(idFloor, 0, 0, 0, 0),
            stored,
            new Archived(idFloor, 0, 0, 0),
            new Kept(idFloor + 1, 0, idFloor, 0));
  }

  /**
   * Returns the state of a subject imported from the archive, with nothing in the store.
   *
   * @param keptMessages the number of messages published from the subject's first readable ID on
   */
  public static SubjectState adopted(
      long number,
      Catalog.ArchivedSubject known,
      long reservedFrom,
      long keptMessages,
      long nowMillis) {
    return new SubjectState(
        number,
        known.createdAtMillis(),
        new Head(
            known.lastId(),
            known.archivedMessageId(),
            known.archivedChecksum(),
            reservedFrom,
            nowMillis),
        Stored.NOTHING,
        new Archived(known.archivedId(), known.messages(), known.bytes(), 0),
        new Kept(known.firstId(), keptMessages, 0, known.bytes()));
  }

  /**
   * Returns this state with a {@link Tier}. Rows are converted as they are read, so neither an
   * upgrade nor enabling the archive rewrites all subjects.
   *
   * @param wasEmbedded see {@link ArchiveState#wasEmbedded}. If true, the subject's messages count
   *     as archived immediately, which is safe because eviction verifies each of them
   */
  public SubjectState tiered(boolean wasEmbedded, int level) {
    SubjectState state = tiered(wasEmbedded);
    return LegacyFormat.IMMEDIATE_REMOVALS.appliesAt(level) || state.defersRemovals()
        ? state
        : state.withExpiringId(head.id);
  }

  private SubjectState tiered(boolean wasEmbedded) {
    if (tier != null) {
      return this;
    }
    if (wasEmbedded) {
      return with(stored, new Archived(head.id, stored.messages, stored.bytes, 0))
          .with(new Tier(kept.removedId, kept.firstId - 1, 1, 0, 0, 0, Hold.NONE, Tier.UNTRACKED));
    }
    return removedUpTo(archived.id)
        .with(
            new Tier(
                archived.id,
                kept.removedId,
                kept.firstId,
                archived.id,
                0,
                stored.bytes,
                Hold.NONE,
                Tier.UNTRACKED));
  }

  /** Returns this imported state with a {@link Tier} in which only the given IDs are unchecked. */
  public SubjectState restored(
      Catalog.ArchivedSubject row, long uncheckedFromId, long uncheckedToId, long expiresByMillis) {
    return removedUpTo(archived.id)
        .with(
            new Tier(
                archived.id,
                row.removedId(),
                uncheckedFromId,
                uncheckedToId,
                expiresByMillis,
                0,
                Hold.NONE,
                row.expiringId()));
  }

  /**
   * Returns whether a removed message is still archived, and stays in the archive until a metadata
   * snapshot records its removal. This keeps recovery points consistent from feature level 4.
   */
  public boolean defersRemovals() {
    return expiringId() != Tier.UNTRACKED;
  }

  /** See {@link Tier#expiringId}. */
  public long expiringId() {
    return tier == null ? Tier.UNTRACKED : tier.expiringId;
  }

  /** Records the last message that may expire. Requires a non-null {@link Tier}. */
  public SubjectState withExpiringId(long id) {
    return with(hold(), id);
  }

  public long lastId() {
    return head.id;
  }

  public long firstId() {
    return kept.firstId;
  }

  public long archivedId() {
    return archived.id;
  }

  /** Returns the ID up to which messages are read from the archive instead of the store. */
  public long evictedId() {
    return tier == null ? archived.id : tier.evictedId;
  }

  /** Returns the ID up to which messages have been removed from the archive. */
  public long archiveRemovedId() {
    return tier == null ? kept.removedId : tier.removedId;
  }

  /** Returns the ID up to which the store must remove its messages. */
  public long removableId() {
    long unreadableId =
        defersRemovals() ? Math.min(kept.firstId - 1, archived.id) : kept.firstId - 1;
    return Math.max(unreadableId, tier == null ? 0 : tier.evictedId);
  }

  /** Returns the first readable ID that has left the store without an {@link EvictedRange}. */
  public long uncheckedFromId() {
    return Math.max(kept.firstId, tier == null ? 0 : tier.uncheckedFromId);
  }

  public long uncheckedToId() {
    return tier == null ? archived.id : tier.uncheckedToId;
  }

  /** Returns whether the archive must be queried to determine if an ID has a message. */
  public boolean isUnchecked(long id) {
    return uncheckedFromId() <= id && id <= uncheckedToId();
  }

  /** Returns the size of the frames that exist only in the store. */
  public long unarchivedBytes() {
    return tier == null ? stored.bytes : Math.min(stored.bytes, tier.backlogBytes);
  }

  /**
   * Returns whether all of the subject's messages have expired, in the store and in the archive.
   */
  public boolean hasExpiredInBothTiers(long nowMillis) {
    return tier != null
        && stored.messages == 0
        && (tier.evictedId < kept.firstId
            || (!isUnchecked(uncheckedFromId()) && tier.expiresByMillis <= nowMillis));
  }

  /** Returns whether the retained IDs span a range that a restore skipped. */
  public boolean spansRestore() {
    return head.id - kept.firstId >= LegacyFormat.RESTORE_GAP;
  }

  /**
   * Returns how many IDs a cursor has left to settle. Reserved IDs are included, because excluding
   * them would require reads. Recovery gaps are excluded. The result is an estimate if the backlog
   * spans a restore performed with release 1.1.
   */
  public long backlog(Cursor cursor) {
    long ids = cursor.backlog(kept.firstId, head.messageId);
    for (Gap gap : kept.gaps) {
      ids -=
          cursor.unsettled(
              Math.max(kept.firstId, gap.fromId), Math.min(cursor.head(head.messageId), gap.toId));
    }
    if (ids < LegacyFormat.RESTORE_GAP) {
      return ids;
    }
    long reserved = Math.max(0, head.messageId - kept.firstId + 1 - kept.messages);
    return Math.max(1, cursor.unsettled(kept.firstId, head.messageId) - reserved)
        + cursor.timers().count();
  }

  /**
   * Returns whether no ID has been assigned in this subject yet. IDs skipped because of an ID floor
   * do not count.
   */
  public boolean isUnused() {
    return head.millis == 0;
  }

  /** Returns whether any ID has been assigned to a message rather than reserved or skipped. */
  public boolean hasHadMessages() {
    return head.messageId != 0;
  }

  public boolean isDeleted() {
    return createdAtMillis == 0;
  }

  /** Returns whether the subject is deleted and has no IDs that must be remembered. */
  public boolean isBlank() {
    return isDeleted() && head.id == 0;
  }

  /** Returns whether the store must still remove unreadable or evicted messages. */
  public boolean isRemovalDue() {
    return kept.removedId < removableId();
  }

  /** Returns whether the archive must still remove unreadable messages. */
  public boolean isArchiveRemovalDue() {
    return archiveRemovedId() < kept.firstId - 1;
  }

  /** Returns this state, or the state after re-creation if the subject was deleted. */
  public SubjectState createdAt(long millis) {
    return isDeleted()
        ? new SubjectState(number, millis, head, stored, archived, kept, tier)
        : this;
  }

  /** Returns the state after a deletion, which keeps only the IDs and the pending removals. */
  public SubjectState deleted() {
    return new SubjectState(number, 0, head, stored, archived, kept, tier);
  }

  public SubjectState withMessage(long id, int checksum, int frameBytes, long millis) {
    return new SubjectState(
        number,
        createdAtMillis,
        new Head(id, id, checksum, 0, millis),
        stored.with(1, frameBytes),
        archived,
        new Kept(
            kept.firstId,
            kept.messages + 1,
            kept.removedId,
            kept.publishedBytes + frameBytes,
            kept.gaps),
        tier == null ? null : tier.plusBacklog(frameBytes));
  }

  public SubjectState withReserved(long from, long to, long millis) {
    return new SubjectState(
        number,
        createdAtMillis,
        new Head(to, head.messageId, head.checksum, from, millis),
        stored,
        archived,
        kept,
        tier);
  }

  /**
   * Returns whether this state was derived from {@code before} solely by one or more calls to
   * {@link #withMessage}.
   */
  public boolean onlyAppendsTo(SubjectState before) {
    long added = head.id - before.head.id;
    return added > 0
        && stored.messages == before.stored.messages + added
        && kept.messages == before.kept.messages + added
        && kept.firstId == before.kept.firstId
        && kept.removedId == before.kept.removedId
        && createdAtMillis == before.createdAtMillis
        && archived.equals(before.archived)
        && Objects.equals(
            tier == null ? null : tier.plusBacklog(before.stored.bytes - stored.bytes),
            before.tier);
  }

  /** Returns the state after messages were permanently removed from the store. */
  public SubjectState without(long messages, long frameBytes) {
    return with(stored.with(-messages, -frameBytes), archived);
  }

  /** Returns the state after {@code run}, the next range in the backlog, was archived. */
  public SubjectState withArchived(BacklogRange run) {
    Archived after =
        new Archived(
            Math.max(archived.id, run.toId()),
            archived.messages + run.messages(),
            archived.bytes + run.bytes(),
            archived.changedIndex);
    return tier == null
        ? with(stored.with(-run.messages(), -run.bytes()), after)
        : with(stored, after).with(tier.plusBacklog(-run.bytes()));
  }

  /**
   * Returns the state after {@link EvictedRange}s were recorded up to an ID. The ranges cover
   * either IDs that were previously evicted without a record, or the next messages in the store.
   * Requires a non-null {@link Tier}.
   */
  public SubjectState evictedUpTo(long id, long expiresByMillis) {
    Tier before = Objects.requireNonNull(tier);
    return with(
        new Tier(
            Math.max(before.evictedId, id),
            before.removedId,
            id <= before.uncheckedToId ? id + 1 : before.uncheckedFromId,
            before.uncheckedToId,
            Math.max(before.expiresByMillis, expiresByMillis),
            before.backlogBytes,
            before.hold,
            before.expiringId));
  }

  /**
   * Returns the state after the archive has removed everything up to an ID. Requires a non-null
   * {@link Tier}.
   */
  public SubjectState archiveRemovedUpTo(long id) {
    Tier before = Objects.requireNonNull(tier);
    return with(
        new Tier(
            before.evictedId,
            id,
            before.uncheckedFromId,
            before.uncheckedToId,
            before.expiresByMillis,
            before.backlogBytes,
            before.hold,
            before.expiringId));
  }

  /**
   * Returns this state with the archived ID advanced to {@code id}. The archived ID never
   * decreases.
   */
  public SubjectState withArchivedId(long id) {
    return with(
        stored,
        new Archived(
            Math.max(archived.id, id), archived.messages, archived.bytes, archived.changedIndex));
  }

  /** Returns the state after a log entry has made a change that the catalog must store. */
  public SubjectState changedAt(long logIndex) {
    return with(stored, new Archived(archived.id, archived.messages, archived.bytes, logIndex));
  }

  /**
   * Returns whether all of the subject's changes have been applied to the archive and the catalog.
   */
  public boolean isArchivedBy(ArchiveState archive) {
    return archived.id >= head.id
        && archived.changedIndex <= Math.max(0, archive.archivedIndex())
        && !isRemovalDue()
        && !isArchiveRemovalDue();
  }

  /**
   * Returns the log time of the subject's creation or of its last ID assignment, whichever is
   * later.
   */
  public long activeAtMillis() {
    return Math.max(createdAtMillis, head.millis);
  }

  /** Returns the state with a new first ID and retained message count. */
  public SubjectState keptFrom(long firstId, long messages) {
    List<Gap> gaps =
        kept.gaps.isEmpty()
            ? kept.gaps
            : kept.gaps.stream().filter(gap -> gap.toId >= firstId).toList();
    return with(new Kept(firstId, messages, kept.removedId, kept.publishedBytes, gaps));
  }

  /** Returns this state with the given recovery gap appended. */
  public SubjectState withGap(Gap gap) {
    List<Gap> gaps = Stream.concat(kept.gaps.stream(), Stream.of(gap)).toList();
    return with(new Kept(kept.firstId, kept.messages, kept.removedId, kept.publishedBytes, gaps));
  }

  /** Returns the first gap that ends at or after an ID. */
  public Optional<Gap> nextGap(long id) {
    return kept.gaps.stream().filter(gap -> gap.toId >= id).findFirst();
  }

  /**
   * Returns the highest ID that the subject may have used, including IDs that were lost in a
   * recovery.
   */
  public long highestUsedId(Subject subject, Retention retention) {
    return retention.highestUsedId(subject, head.id, head.millis);
  }

  /**
   * Returns the ID below which the subject may have had messages that this state does not record,
   * because a recovery lost them or retention forgot the subject.
   */
  public long lostHistoryEnd(Subject subject, Retention retention) {
    long usedId = highestUsedId(subject, retention);
    long skippedId =
        usedId > head.id ? usedId : kept.gaps.stream().mapToLong(Gap::toId).max().orElse(0);
    return Math.max(Math.max(skippedId, retention.restoreFloor()), kept.firstId - 1);
  }

  public Hold hold() {
    return tier == null ? Hold.NONE : tier.hold;
  }

  /** Starts a hold if a restore may need unreadable messages, and the previous hold has ended. */
  public SubjectState withRenewedHold(long nowMillis) {
    if (tier == null || tier.hold.toId > tier.removedId) {
      return this;
    }
    boolean isForBackups = tier.evictedId > tier.removedId;
    return with(
        isArchiveRemovalDue() && (isForBackups || defersRemovals())
            ? new Hold(kept.firstId - 1, nowMillis, isForBackups)
            : Hold.NONE,
        tier.expiringId);
  }

  /** Returns the state after everything up to an ID was removed; see {@link Kept#removedId}. */
  public SubjectState removedUpTo(long id) {
    return with(
        new Kept(
            kept.firstId,
            kept.messages,
            Math.max(kept.removedId, id),
            kept.publishedBytes,
            kept.gaps));
  }

  private SubjectState with(Stored newStored, Archived newArchived) {
    return new SubjectState(number, createdAtMillis, head, newStored, newArchived, kept, tier);
  }

  private SubjectState with(Kept newKept) {
    return new SubjectState(number, createdAtMillis, head, stored, archived, newKept, tier);
  }

  private SubjectState with(Tier newTier) {
    return new SubjectState(number, createdAtMillis, head, stored, archived, kept, newTier);
  }

  private SubjectState with(Hold hold, long expiringId) {
    Tier before = Objects.requireNonNull(tier);
    return with(
        new Tier(
            before.evictedId,
            before.removedId,
            before.uncheckedFromId,
            before.uncheckedToId,
            before.expiresByMillis,
            before.backlogBytes,
            hold,
            expiringId));
  }
}

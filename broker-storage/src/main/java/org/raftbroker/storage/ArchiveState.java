package org.raftbroker.storage;

import java.util.concurrent.TimeUnit;

/**
 * A shard's archiving progress. Without an archive it stays {@link #NONE}.
 *
 * @param open whether IDs may be assigned; while false, the catalog may contain IDs that are not in
 *     this log yet
 * @param archivedIndex log index up to which everything is archived; -1 if nothing is
 * @param backlogMessages the number of messages in the store that are not archived yet
 * @param backlogIds the number of IDs that are not archived yet, including reserved ones
 * @param backlogBytes the total frame size of the unarchived messages
 * @param wasEmbedded whether the archive was enabled after the shard had run without one
 */
public record ArchiveState(
    Incarnation incarnation,
    boolean open,
    long archivedIndex,
    long backlogMessages,
    long backlogIds,
    long backlogBytes,
    boolean wasEmbedded) {

  public static final ArchiveState NONE = new ArchiveState(Incarnation.NONE, false);

  /**
   * With an archive, only messages that expire this soon get a row in the expiry index. The others
   * are evicted at this age at the latest, and would leave stale index rows.
   */
  public static final long MAX_LOCAL_EXPIRY_MILLIS = TimeUnit.DAYS.toMillis(1);

  /**
   * Maximum number of assigned but unarchived IDs per shard. Must be identical on all replicas, so
   * that they reject the same reservations.
   */
  public static final long MAX_BACKLOG_IDS = 50_000_000;

  /** Creates the initial state of an incarnation, with an empty backlog. */
  public ArchiveState(Incarnation incarnation, boolean open) {
    this(incarnation, open, -1, 0, 0, 0, false);
  }

  /** Returns whether a shard at this feature level keeps local copies of archived messages. */
  public boolean isTiered(int level) {
    return open && !LegacyFormat.NO_LOCAL_COPIES.appliesAt(level);
  }

  public boolean hasTooManyIds() {
    return backlogIds >= MAX_BACKLOG_IDS;
  }

  /** Returns the {@linkplain LegacyFormat#idFloor ID floor} that release 1.1 set, or 0. */
  public long idFloor() {
    return LegacyFormat.idFloor(incarnation);
  }

  public ArchiveState with(BacklogRange added) {
    return plus(added.messages(), added.ids(), added.bytes());
  }

  public ArchiveState without(BacklogRange archived) {
    return plus(-archived.messages(), -archived.ids(), -archived.bytes());
  }

  private ArchiveState plus(long messages, long ids, long bytes) {
    return new ArchiveState(
        incarnation,
        open,
        archivedIndex,
        backlogMessages + messages,
        backlogIds + ids,
        backlogBytes + bytes,
        wasEmbedded);
  }

  public ArchiveState withIncarnation(Incarnation next) {
    return new ArchiveState(
        next, open, archivedIndex, backlogMessages, backlogIds, backlogBytes, wasEmbedded);
  }

  public ArchiveState archivedUpTo(long logIndex) {
    return new ArchiveState(
        incarnation, open, logIndex, backlogMessages, backlogIds, backlogBytes, wasEmbedded);
  }
}

package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/** One entry's changes to the archive backlog. Records nothing until the archive is initialized. */
final class Backlog {
  private final ShardView view;
  private final long logIndex;
  private final List<BacklogRange> added = new ArrayList<>();
  final List<BacklogRange> archived = new ArrayList<>(); // removed from the backlog
  private ArchiveState state;

  Backlog(ShardView view, long logIndex) {
    this.view = view;
    this.logIndex = logIndex;
    this.state = view.archive();
  }

  ArchiveState state() {
    return state;
  }

  boolean isOpen() {
    return state.open();
  }

  /**
   * Returns the IDs that this entry added to the backlog, merged into as few ranges as possible.
   */
  List<BacklogRange> added() {
    return BacklogRange.joined(added);
  }

  void addMessage(Subject subject, SubjectState before, long id, int frameBytes) {
    if (isOpen()) {
      add(new BacklogRange(logIndex, subject, before.number(), id, id, 1, frameBytes));
    }
  }

  void addReserved(Subject subject, SubjectState before, long toId) {
    if (isOpen()) {
      long fromId = before.lastId() + 1;
      add(new BacklogRange(logIndex, subject, before.number(), fromId, toId, 0, 0));
    }
  }

  /**
   * Adds a metadata-only backlog record, so that the subject's changed state is written to the
   * catalog. Returns the state, updated to record the pending catalog write.
   */
  SubjectState addSubject(Subject subject, SubjectState after) {
    if (!isOpen()) {
      return after;
    }
    add(new BacklogRange(logIndex, subject, after.number(), 0, -1, 0, 0));
    return after.changedAt(logIndex);
  }

  /**
   * Records a range of skipped IDs. Only the last ID is added, because the whole range would fill
   * the backlog.
   */
  void addGap(Subject subject, SubjectState before, long toId) {
    if (isOpen()) {
      add(new BacklogRange(logIndex, subject, before.number(), toId, toId, 0, 0));
    }
  }

  /** Adds a backlog record that deletes the subject from the catalog. */
  void addForgotten(Subject subject, SubjectState last) {
    add(BacklogRange.forgotten(logIndex, subject, last.number()));
  }

  private void add(BacklogRange run) {
    state = state.with(run);
    added.add(run);
  }

  /** Starts importing subjects from an archive that another log has written. */
  void adopt(Incarnation incarnation) {
    if (!hasIncarnation()) {
      state = new ArchiveState(incarnation, false);
    }
  }

  void open(long newIncarnation) {
    state =
        new ArchiveState(
            hasIncarnation() ? state.incarnation() : new Incarnation(newIncarnation, 0), true);
  }

  /**
   * Enables archiving for a shard that has run without an archive. All existing entries are marked
   * as archived. The archiver then detects that both databases are behind the log, and
   * resynchronizes them.
   */
  void enable() {
    state = new ArchiveState(state.incarnation(), true, logIndex, 0, 0, 0, true);
  }

  boolean hasIncarnation() {
    return state.incarnation().number() != 0;
  }

  /**
   * Removes the backlog ranges up to a log index and returns them. Returns an empty list if they
   * were already removed.
   */
  List<BacklogRange> archivedUpTo(long upToIndex) {
    boolean isNew = upToIndex > state.archivedIndex() && upToIndex < logIndex;
    if (!isOpen() || !isNew) {
      return List.of(); // a deposed leader may repeat the command
    }
    List<BacklogRange> runs =
        view.backlog(upToIndex).stream()
            .filter(run -> run.logIndex() > state.archivedIndex())
            .toList();
    for (BacklogRange run : runs) {
      state = state.without(run);
    }
    archived.addAll(runs);
    state = state.archivedUpTo(upToIndex);
    return runs;
  }
}

package org.raftbroker.raft.archive;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Objects;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectReader;
import org.raftbroker.storage.SubjectState;

/** Reads from a replica everything that the catalog should contain, in pages of bounded size. */
final class CatalogPages implements Iterator<Catalog.Page> {
  private static final int MAX_SUBJECTS = 1_000;
  private static final int MAX_RESERVED_RUNS = 5_000;

  private final SubjectReader reader;
  private final SubjectCursor subjects;
  // The ID from which to continue reading the current subject's reserved ranges.
  private long nextId = 1;

  CatalogPages(SubjectReader reader) {
    this.reader = reader;
    this.subjects = new SubjectCursor(reader);
  }

  @Override
  public boolean hasNext() {
    return subjects.current() != null;
  }

  @Override
  public Catalog.Page next() {
    if (!hasNext()) {
      throw new NoSuchElementException();
    }
    List<ArchivedSubject> rows = new ArrayList<>();
    List<ReservedRange> reserved = new ArrayList<>();
    while (hasNext() && rows.size() < MAX_SUBJECTS && reserved.size() < MAX_RESERVED_RUNS) {
      KnownSubject known = Objects.requireNonNull(subjects.current());
      long archivedId = known.state().archivedId();
      ReservedRange run = reader.nextReservedRange(known.subject(), nextId);
      if (run != null && run.fromId() <= archivedId) {
        reserved.add(
            new ReservedRange(run.subject(), run.fromId(), Math.min(run.toId(), archivedId)));
        nextId = run.toId() + 1;
      } else {
        rows.add(toRow(known));
        subjects.advance();
        nextId = 1;
      }
    }
    return new Catalog.Page(rows, reserved);
  }

  private ArchivedSubject toRow(KnownSubject known) {
    SubjectState state = known.state();
    // The store keeps only the newest message's checksum. If that message is still in the archive
    // backlog, its checksum is recorded later, when the message is archived.
    boolean isHeadArchived = state.head().messageId() <= state.archivedId();
    return toRow(
        known,
        reader.retention(),
        isHeadArchived ? state.head().messageId() : 0,
        isHeadArchived ? state.head().checksum() : 0);
  }

  /** Returns a subject's row, given its newest archived message. */
  static ArchivedSubject toRow(
      KnownSubject known, Retention retention, long messageId, int checksum) {
    SubjectState state = known.state();
    SubjectState.Archived ever = state.archived();
    long unarchivedIds = state.lastId() - Math.max(state.archivedId(), state.firstId() - 1);
    long messages = Math.min(ever.messages(), Math.max(0, state.kept().messages() - unarchivedIds));
    long bytes =
        messages == ever.messages() ? ever.bytes() : ever.bytes() / ever.messages() * messages;
    return new ArchivedSubject(
        known.subject(),
        state.highestUsedId(known.subject(), retention),
        state.archivedId(),
        messageId,
        checksum,
        messages,
        bytes,
        state.firstId(),
        state.createdAtMillis(),
        known.settings(),
        state.archiveRemovedId(),
        state.expiringId());
  }
}

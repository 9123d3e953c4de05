package org.raftbroker.raft.archive;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Queue;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.SubjectState;

/** Reads from a replica everything that the catalog should contain, in pages of bounded size. */
final class CatalogPages implements Iterator<Catalog.Page> {
  private static final int MAX_SUBJECTS = 1_000;
  private static final int MAX_RESERVED_RUNS = 5_000;

  private final ShardReader reader;
  private final Queue<KnownSubject> subjects = new ArrayDeque<>();
  private String lastName = "";
  // Where the reserved runs of the first queued subject continue.
  private long nextId = 1;

  CatalogPages(ShardReader reader) {
    this.reader = reader;
  }

  @Override
  public boolean hasNext() {
    if (subjects.isEmpty()) {
      subjects.addAll(reader.subjects("", lastName, MAX_SUBJECTS));
    }
    return !subjects.isEmpty();
  }

  @Override
  public Catalog.Page next() {
    if (!hasNext()) {
      throw new NoSuchElementException();
    }
    List<ArchivedSubject> rows = new ArrayList<>();
    List<ReservedRange> reserved = new ArrayList<>();
    while (!subjects.isEmpty() && reserved.size() < MAX_RESERVED_RUNS) {
      KnownSubject known = subjects.element();
      long archivedId = known.state().archivedId();
      ReservedRange run = reader.nextReservedRun(known.subject(), nextId);
      if (run != null && run.fromId() <= archivedId) {
        reserved.add(
            new ReservedRange(run.subject(), run.fromId(), Math.min(run.toId(), archivedId)));
        nextId = run.toId() + 1;
      } else {
        rows.add(toRow(subjects.remove()));
        lastName = known.subject().name();
        nextId = 1;
      }
    }
    return new Catalog.Page(rows, reserved);
  }

  private static ArchivedSubject toRow(KnownSubject known) {
    SubjectState state = known.state();
    // Only the newest checksum is stored. If its message is in the backlog, a later step records
    // it.
    boolean isHeadArchived = state.head().messageId() <= state.archivedId();
    return new ArchivedSubject(
        known.subject(),
        state.lastId(),
        state.archivedId(),
        isHeadArchived ? state.head().messageId() : 0,
        isHeadArchived ? state.head().checksum() : 0,
        state.archived().messages(),
        state.archived().bytes(),
        state.firstId(),
        state.createdAtMillis(),
        known.settings());
  }
}

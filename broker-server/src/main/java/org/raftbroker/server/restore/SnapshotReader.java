package org.raftbroker.server.restore;

import com.google.protobuf.ByteString;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import org.raftbroker.group.Cursor;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.proto.log.LogMetadataPage.Row;
import org.raftbroker.proto.log.LogMetadataPage.SubjectRow;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.RecoveryTables.Snapshot;
import org.raftbroker.storage.rocksdb.ScratchTable;

/**
 * Reads a metadata snapshot as if one scan had produced it: the header, the subjects in name order,
 * and the rows of the groups. It merges the deltas on disk, because they can be as large as the
 * base. Not thread-safe; blocks.
 */
final class SnapshotReader {
  // The first byte of a key, in the order in which a restore loads the rows.
  private static final byte SUBJECT = 0;
  private static final byte CURSOR = 1;
  private static final byte DEAD_LETTER = 2;
  private static final byte RESENT = 3;

  /** Keeps the heap usage of a page and of its changes to the store small. */
  private static final int MAX_PAGE_ROWS = 1_024;

  private final OutputStream out;
  private final Map<Long, String> namesByEpoch = new HashMap<>();
  private final Map<Long, String> namesById = new HashMap<>();
  private final LogMetadataPage.Builder page = LogMetadataPage.newBuilder();
  private int pageBytes;
  private Row lastCursor = Row.getDefaultInstance();
  private Cursor lastCursorValue = new Cursor();

  private SnapshotReader(LogMetadataPage header, OutputStream out) {
    this.out = out;
    for (LogGroup group : header.getGroupsList()) {
      namesByEpoch.put(group.getEpoch(), group.getName());
      namesById.put(group.getId(), group.getName());
    }
  }

  /** Returns a snapshot's header, or the default instance if the snapshot is empty. */
  static LogMetadataPage header(RecoveryTables tables, Snapshot snapshot) throws IOException {
    if (snapshot.header().hasRemaining()) {
      return LogMetadataPage.parseFrom(snapshot.header().duplicate());
    }
    return snapshot.pages().isEmpty()
        ? LogMetadataPage.getDefaultInstance()
        : LogMetadataPage.parseFrom(tables.page(snapshot.range(), snapshot.pages().get(0)));
  }

  /**
   * Writes a snapshot's pages to a file, each preceded by its length.
   *
   * @param file its siblings with the same prefix are overwritten too, and the caller deletes them
   */
  static void download(RecoveryTables tables, Snapshot snapshot, Path file) throws IOException {
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
      if (snapshot.baseId() == 0) {
        for (String hash : snapshot.pages()) {
          LogMetadataPage.parseFrom(tables.page(snapshot.range(), hash)).writeDelimitedTo(out);
        }
        return;
      }
      try (ScratchTable merged =
          new ScratchTable(file.resolveSibling(file.getFileName() + ".merge"))) {
        merge(tables, snapshot, merged);
        LogMetadataPage header = header(tables, snapshot);
        header.writeDelimitedTo(out);
        SnapshotReader reader = new SnapshotReader(header, out);
        merged.forEach(reader::add);
        reader.flush();
      }
    }
  }

  private static void merge(RecoveryTables tables, Snapshot snapshot, ScratchTable merged)
      throws IOException {
    Map<String, LogGroup> scannedGroups = new HashMap<>();
    for (String hash : snapshot.pages()) {
      LogMetadataPage base = LogMetadataPage.parseFrom(tables.page(snapshot.range(), hash));
      base.getGroupsList().forEach(group -> scannedGroups.put(group.getName(), group));
      putSubjects(base, merged);
      for (Row row : base.getRowsList()) {
        LogGroup group = Objects.requireNonNull(scannedGroups.get(row.getGroup()));
        put(
            row.toBuilder()
                .setOwner(kind(row) == DEAD_LETTER ? group.getId() : group.getEpoch())
                .build(),
            merged);
      }
    }
    for (int sequence = 0; sequence < snapshot.deltas(); ) {
      for (byte[] content : tables.deltas(snapshot, sequence)) {
        LogMetadataPage delta = LogMetadataPage.parseFrom(content);
        putSubjects(delta, merged);
        for (Row row : delta.getRowsList()) {
          put(row, merged);
        }
        sequence++;
      }
    }
  }

  private static void putSubjects(LogMetadataPage page, ScratchTable merged) throws IOException {
    for (SubjectRow row : page.getSubjectsList()) {
      ByteString name = row.getNameBytes();
      byte[] key =
          ByteBuffer.allocate(1 + name.size())
              .put(SUBJECT)
              .put(name.asReadOnlyByteBuffer())
              .array();
      merged.put(key, row.toByteArray());
    }
  }

  private static void put(Row row, ScratchTable merged) throws IOException {
    // A cursor has ID 0, so it precedes its timers.
    byte[] key = key(row, row.hasTimer() ? row.getTimer().getId() : row.getDeadLetter().getId());
    if (row.getDeletedToId() == 0) {
      merged.put(key, row.toByteArray());
    } else {
      merged.delete(key, key(row, row.getDeletedToId()));
    }
  }

  private static byte[] key(Row row, long id) {
    ByteString subject = row.getSubjectBytes();
    return ByteBuffer.allocate(2 + 2 * Long.BYTES + subject.size())
        .put(kind(row))
        .putLong(row.getOwner())
        .put(subject.asReadOnlyByteBuffer())
        .put((byte) 0)
        .putLong(id)
        .array();
  }

  private static byte kind(Row row) {
    if (!row.hasDeadLetter()) {
      return CURSOR;
    }
    return row.getResent() ? RESENT : DEAD_LETTER;
  }

  private void add(byte[] key, byte[] value) throws IOException {
    if (key[0] == SUBJECT) {
      page.addSubjects(SubjectRow.parseFrom(value));
    } else {
      Row row = Row.parseFrom(value);
      String group = (key[0] == DEAD_LETTER ? namesById : namesByEpoch).get(row.getOwner());
      if (row.hasCursor()) {
        lastCursor = row;
        lastCursorValue =
            Cursor.decode(row.getCursor().isEmpty() ? null : row.getCursor().toByteArray());
      }
      // Without a group, the row is from before a seek or a deletion.
      if (group == null
          || (row.hasCursor() && lastCursorValue.isEmpty())
          || (row.hasTimer() && !isDeferred(row))) {
        return;
      }
      page.addRows(row.toBuilder().setGroup(group).clearOwner());
    }
    pageBytes += value.length;
    if (pageBytes >= MetadataPages.MAX_PAGE_BYTES
        || page.getSubjectsCount() + page.getRowsCount() >= MAX_PAGE_ROWS) {
      flush();
    }
  }

  /** Returns false for a message that the scan mistook for a timer, because a seek reopened it. */
  private boolean isDeferred(Row timer) {
    return lastCursor.getOwner() == timer.getOwner()
        && lastCursor.getSubject().equals(timer.getSubject())
        && lastCursorValue.unsettled(timer.getTimer().getId()) == null;
  }

  private void flush() throws IOException {
    page.build().writeDelimitedTo(out);
    page.clear();
    pageBytes = 0;
  }
}

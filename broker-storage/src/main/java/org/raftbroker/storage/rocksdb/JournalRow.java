package org.raftbroker.storage.rocksdb;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.JournalPage.Range;
import org.raftbroker.storage.JournalPosition;

/**
 * Encodes a row of the {@link Journal}: the subject, first ID, message count and total size of each
 * ID range of one entry. From feature level 5, a range without a subject takes the place of removed
 * messages, so that the remaining messages keep their positions.
 *
 * <p>An instance reads one row, range by range, and is confined to one thread.
 */
final class JournalRow {
  private static final int USUAL_RANGE_BYTES = 32;

  private final JournalPosition entry;
  private final byte[] value;
  private final CodedInputStream in;

  // The current range.
  private int nameAt;
  private int nameBytes;
  private long fromId;
  private int count;
  private int bytes;
  private int offset;

  JournalRow(Database.Row row) {
    this.entry = new JournalPosition(Rows.number(row.key(), 0), Rows.number(row.key(), 1), 0);
    this.value = row.value();
    this.in = CodedInputStream.newInstance(value);
  }

  static byte[] key(JournalPosition position) {
    return Rows.numbers(Rows.JOURNAL, position.timeMillis(), position.logIndex());
  }

  /** Returns the ranges of an entry's messages. */
  static List<Range> ranges(JournalPosition entry, List<StoredMessage> messages) {
    List<Range> ranges = new ArrayList<>();
    int end;
    for (int from = 0; from < messages.size(); from = end) {
      StoredMessage first = messages.get(from);
      int bytes = 0;
      for (end = from;
          end < messages.size()
              && messages.get(end).id() == first.id() + end - from
              && messages.get(end).subject().equals(first.subject());
          end++) {
        bytes += messages.get(end).frame().length;
      }
      ranges.add(
          new Range(
              first.subject(), first.id(), messages.get(end - 1).id(), bytes, entry.plus(from)));
    }
    return ranges;
  }

  /** Encodes some or all ranges of an entry, in order. */
  static byte[] encode(List<Range> ranges) {
    int usualBytes = USUAL_RANGE_BYTES * ranges.size();
    ByteArrayOutputStream row = new ByteArrayOutputStream(usualBytes);
    CodedOutputStream out = CodedOutputStream.newInstance(row, Math.min(usualBytes, 512));
    try {
      int offset = 0;
      for (Range range : ranges) {
        if (range.position().offset() > offset) {
          write(out, "", 0, range.position().offset() - offset, 0);
        }
        write(out, range.subject().name(), range.fromId(), range.count(), range.bytes());
        offset = range.position().offset() + range.count();
      }
      out.flush();
    } catch (IOException e) {
      throw new IllegalStateException("unexpected I/O error on an in-memory stream", e);
    }
    return row.toByteArray();
  }

  private static void write(CodedOutputStream out, String name, long fromId, int count, int bytes)
      throws IOException {
    out.writeStringNoTag(name);
    out.writeInt64NoTag(fromId);
    out.writeInt32NoTag(count);
    out.writeInt32NoTag(bytes);
  }

  /** Advances to the next range that has a subject, and returns whether there is one. */
  boolean next() {
    try {
      while (!in.isAtEnd()) {
        offset += count;
        nameBytes = in.readRawVarint32();
        nameAt = in.getTotalBytesRead();
        in.skipRawBytes(nameBytes);
        fromId = in.readInt64();
        count = in.readInt32();
        bytes = in.readInt32();
        if (nameBytes > 0) {
          return true;
        }
      }
      return false;
    } catch (IOException e) {
      throw new IllegalStateException("cannot decode a journal row", e);
    }
  }

  /** Returns the position before the current range, or before the row's first range. */
  JournalPosition position() {
    return entry.plus(offset);
  }

  /** Returns whether the current range ends after the given number of the entry's messages. */
  boolean endsAfter(int messages) {
    return offset + count > messages;
  }

  /** Tests the current range's subject without decoding it. */
  boolean startsWith(byte[] prefix) {
    return Arrays.equals(
        value, nameAt, nameAt + Math.min(nameBytes, prefix.length), prefix, 0, prefix.length);
  }

  /** Returns the part of the current range that follows a number of the entry's messages. */
  Range rangeAfter(int messages) {
    int skipped = Math.max(0, messages - offset);
    return new Range(
        Subject.accepted(new String(value, nameAt, nameBytes, UTF_8)),
        fromId + skipped,
        fromId + count - 1,
        bytes,
        entry.plus((long) offset + skipped));
  }
}

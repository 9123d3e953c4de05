package org.raftbroker.raft.ratis;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.zip.CRC32C;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.jspecify.annotations.Nullable;

/**
 * The result of scanning a log segment: its entries and the state of its tail. Free of side
 * effects.
 *
 * <p>The file has an 8-byte header; then for each entry its length as a varint, its bytes, and a
 * CRC32C of both; then zeros, because Ratis preallocates space. An fsync makes everything before it
 * durable, and nothing is acknowledged before its fsync. So entries after the last fsync may be
 * truncated, and after a power failure any of their sectors may be missing, in any order; see "All
 * File Systems Are Not Created Equal" (Pillai et al., OSDI 2014). Any other checksum mismatch is
 * treated as corruption.
 *
 * @param entries number of complete entries at the start of the segment
 * @param lastTerm term of the last complete entry; 0 if there is none
 * @param end the byte offset at which the complete entries end; if the tail is torn, the remainder
 *     was never fsynced
 */
record LogScan(int entries, long lastTerm, int end, Ending ending) {
  /** The state of a segment's tail. */
  enum Ending {
    /** Nothing follows the last complete entry. */
    WHOLE,
    /** The last entry is incomplete and was never fsynced. */
    TORN,
    /** An entry differs from what was written. */
    DAMAGED
  }

  /** The unit that a disk writes atomically. */
  private static final int SECTOR_BYTES = 512;

  private static final byte[] EMPTY_SECTOR = new byte[SECTOR_BYTES];
  private static final byte[] HEADER = "RaftLog1".getBytes(StandardCharsets.US_ASCII);
  private static final int CHECKSUM_BYTES = 4;
  private static final byte TERM_TAG = 0x08;

  static LogScan of(byte[] file) {
    int written = writtenBytes(file);
    if (!Arrays.equals(HEADER, 0, HEADER.length, file, 0, Math.min(HEADER.length, file.length))) {
      boolean neverWritten = isZero(file, 0, Math.min(SECTOR_BYTES, file.length));
      return new LogScan(0, 0, 0, neverWritten ? Ending.TORN : Ending.DAMAGED);
    }
    int at = HEADER.length;
    int entries = 0;
    Frame last = null;
    while (at < written) {
      Frame frame = Frame.at(file, at);
      if (frame == null || frame.end > file.length || !frame.matches(file)) {
        boolean torn = hasHole(file, at, frame, written) || isCutOff(file, at, frame, written);
        return new LogScan(entries, term(file, last), at, torn ? Ending.TORN : Ending.DAMAGED);
      }
      last = frame;
      entries++;
      at = (int) frame.end;
    }
    return new LogScan(entries, term(file, last), at, Ending.WHOLE);
  }

  private static int writtenBytes(byte[] file) {
    int written = file.length;
    while (written > 0 && file[written - 1] == 0) {
      written--;
    }
    return written;
  }

  /**
   * Returns whether an invalid entry contains an unwritten sector followed by written sectors. In
   * the entry's first sector, the bytes that precede the entry are still intact.
   */
  private static boolean hasHole(byte[] file, int at, @Nullable Frame frame, int written) {
    long end = frame == null ? at + 1L : Math.min(frame.end, written);
    int from = at;
    while (from < end) {
      int sectorEnd = (from / SECTOR_BYTES + 1) * SECTOR_BYTES;
      if (sectorEnd <= written && isZero(file, from, sectorEnd)) {
        return true;
      }
      from = sectorEnd;
    }
    return false;
  }

  private static boolean isZero(byte[] file, int from, int to) {
    return Arrays.equals(file, from, to, EMPTY_SECTOR, 0, to - from);
  }

  /**
   * Returns whether an invalid entry is a truncated final entry. A corrupt length can make a
   * complete entry look truncated, but then its checksum is present, or complete entries follow. A
   * flipped bit that clears the very last byte cannot be distinguished from truncation. {@link
   * LogFiles} detects that case if the store has applied the entry.
   */
  private static boolean isCutOff(byte[] file, int at, @Nullable Frame frame, int written) {
    return (frame == null || frame.end > written)
        && !isIntactExceptLength(file, at, written)
        && !hasIntactEntryBetween(file, at + 1, written);
  }

  private static boolean hasIntactEntryBetween(byte[] file, int from, int to) {
    for (int at = from; at < to; at++) {
      Frame frame = Frame.at(file, at);
      // Every entry begins with the term field (field 1). Checking for that field first avoids most
      // checksum computations.
      if (frame != null
          && frame.end <= to + CHECKSUM_BYTES
          && frame.end <= file.length
          && file[frame.bodyAt] == TERM_TAG
          && frame.matches(file)) {
        return true;
      }
    }
    return false;
  }

  private static boolean isIntactExceptLength(byte[] file, int at, int written) {
    // Try several end offsets, because a checksum that ends in zeros can extend up to three bytes
    // past the last non-zero byte.
    for (int end = written; end <= Math.min(written + CHECKSUM_BYTES - 1, file.length); end++) {
      for (int lengthBytes = 1; lengthBytes <= Frame.MAX_LENGTH_BYTES; lengthBytes++) {
        int length = end - CHECKSUM_BYTES - at - lengthBytes;
        if (length > 0) {
          byte[] varint = varint(length);
          if (varint.length == lengthBytes
              && checksum(varint, file, at + lengthBytes, length)
                  == ByteBuffer.wrap(file).getInt(end - CHECKSUM_BYTES)) {
            return true;
          }
        }
      }
    }
    return false;
  }

  private static byte[] varint(int value) {
    ByteBuffer bytes = ByteBuffer.allocate(Frame.MAX_LENGTH_BYTES);
    int rest = value;
    while (rest >= 0x80) {
      bytes.put((byte) (rest | 0x80));
      rest >>>= 7;
    }
    bytes.put((byte) rest);
    byte[] exact = new byte[bytes.position()];
    bytes.flip().get(exact);
    return exact;
  }

  private static int checksum(byte[] varint, byte[] file, int from, int length) {
    CRC32C crc = new CRC32C();
    crc.update(varint);
    crc.update(file, from, length);
    return (int) crc.getValue();
  }

  private static long term(byte[] file, @Nullable Frame frame) {
    return frame == null ? 0 : entry(file, frame).getTerm();
  }

  /** Returns the complete entries at the beginning of a file. */
  static List<LogEntryProto> entries(byte[] file) {
    List<LogEntryProto> entries = new ArrayList<>();
    int end = of(file).end;
    for (int at = HEADER.length; at < end; ) {
      Frame frame = Objects.requireNonNull(Frame.at(file, at));
      entries.add(entry(file, frame));
      at = (int) frame.end;
    }
    return entries;
  }

  private static LogEntryProto entry(byte[] file, Frame frame) {
    try {
      return LogEntryProto.parseFrom(ByteBuffer.wrap(file, frame.bodyAt, frame.length));
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("a log entry with a valid checksum cannot be parsed", e);
    }
  }

  /**
   * The position of one entry in the file.
   *
   * @param from the offset of the length prefix
   * @param bodyAt the offset of the entry's content
   * @param end the offset just past the checksum; may be beyond the end of the file
   */
  private record Frame(int from, int bodyAt, int length, long end) {
    static final int MAX_LENGTH_BYTES = 5;

    /** Parses the frame at an offset. Returns null if the length prefix is truncated or invalid. */
    static @Nullable Frame at(byte[] file, int from) {
      long length = 0;
      for (int i = 0; i < MAX_LENGTH_BYTES; i++) {
        if (from + i >= file.length) {
          return null;
        }
        byte b = file[from + i];
        length |= (long) (b & 0x7f) << (7 * i);
        if (b >= 0) {
          int bodyAt = from + i + 1;
          return length == 0 || length > Integer.MAX_VALUE
              ? null
              : new Frame(from, bodyAt, (int) length, bodyAt + length + CHECKSUM_BYTES);
        }
      }
      return null;
    }

    boolean matches(byte[] file) {
      CRC32C crc = new CRC32C();
      crc.update(file, from, bodyAt - from + length);
      return (int) crc.getValue() == ByteBuffer.wrap(file).getInt((int) end - CHECKSUM_BYTES);
    }
  }
}

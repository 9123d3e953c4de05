package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import org.rocksdb.SstFileMetaData;

/**
 * Reclaims the frames of removed messages from the {@link MessageLog}. A pass samples each segment
 * of the log, and rewrites those with enough garbage (Rosenblum and Ousterhout, 1992). Frames keep
 * their positions, so the message rows do not change, and a crash needs no recovery.
 *
 * <p>Confined to the thread that compacts.
 */
final class LogCleaner {
  static final long SEGMENT_BYTES = 32L << 20;

  /** Limits the duration of one call, because a node's stores share the thread. */
  private static final int SEGMENTS_PER_CALL = 32;

  /** A segment with this many files is merged, because every flush adds a file, however small. */
  private static final int MAX_FILES = 16;

  private static final int SAMPLES = 16;

  /** A sample spans several frames, because live and removed messages may alternate. */
  private static final int SAMPLE_BYTES = 8 << 10;

  private final Database db;
  private final Random random = new Random(0);

  // For the current and the next pass, how many bytes may be rewritten per freed byte; 0 if there
  // is no such pass.
  private long maxCost;
  private long nextMaxCost;
  // The positions that the current pass has yet to visit.
  private long from;
  private long end;
  // The lowest file count since a search last found nothing to merge.
  private int mergedFiles;

  /** The positions of consecutive files; {@code end} is exclusive. */
  private record Segment(long from, long end, int files) {}

  LogCleaner(Database db) {
    this.db = db;
  }

  /** Requests a pass that rewrites at most {@code cost} bytes for each byte that it frees. */
  void request(long cost) {
    nextMaxCost = Math.max(nextMaxCost, cost);
    maxCost = maxCost == 0 ? 0 : Math.max(maxCost, cost);
  }

  /** Rewrites files until about {@code roomBytes} are written. Returns whether it rewrote any. */
  boolean clean(long roomBytes) {
    return db.hasFrames() && (mergeSmallFiles(roomBytes) || continuePass(roomBytes));
  }

  private boolean mergeSmallFiles(long roomBytes) {
    int files = db.frameFiles();
    mergedFiles = Math.min(mergedFiles, files);
    if (files < mergedFiles + MAX_FILES) {
      return false;
    }
    for (Segment segment : segments(0, roomBytes)) {
      if (segment.files >= MAX_FILES) {
        rewrite(segment);
        return true;
      }
    }
    mergedFiles = files;
    return false;
  }

  private boolean continuePass(long roomBytes) {
    if (maxCost == 0) {
      maxCost = nextMaxCost;
      nextMaxCost = 0;
      from = 0;
      end = Long.MAX_VALUE;
    }
    List<Segment> ahead = maxCost == 0 ? List.of() : segments(from, roomBytes);
    end = ahead.isEmpty() ? from : Math.min(end, ahead.get(ahead.size() - 1).end);
    boolean hasFreed = false;
    long left = roomBytes;
    for (int i = 0; i < SEGMENTS_PER_CALL && left > 0 && from < end; i++) {
      Segment segment = ahead.get(i);
      if (garbageShare(segment) * (maxCost + 1) >= 1) {
        left -= rewrite(segment);
        hasFreed = true;
      }
      from = segment.end;
    }
    if (from >= end) {
      maxCost = 0;
    }
    return hasFreed;
  }

  private long rewrite(Segment segment) {
    return db.deleteFrames(key(segment.from), key(segment.end), this::isGarbage);
  }

  /** Divides the files from a position on into segments, each of which has at least one file. */
  private List<Segment> segments(long position, long roomBytes) {
    List<SstFileMetaData> files =
        db.files(db.frames())
            .filter(file -> endOf(file) > position)
            .sorted(Comparator.comparingLong(LogCleaner::endOf))
            .toList();
    long maxBytes = Math.min(SEGMENT_BYTES, roomBytes);
    List<Segment> segments = new ArrayList<>();
    int next;
    for (int first = 0; first < files.size(); first = next) {
      long bytes = files.get(first).size();
      for (next = first + 1;
          next < files.size() && bytes + files.get(next).size() <= maxBytes;
          next++) {
        bytes += files.get(next).size();
      }
      segments.add(
          new Segment(
              position(files.get(first).smallestKey()), endOf(files.get(next - 1)), next - first));
    }
    return segments;
  }

  /** Estimates the share of a segment's disk space that removed messages occupy. */
  private double garbageShare(Segment segment) {
    long bytes = bytesBefore(segment, segment.end);
    double sum = 0;
    for (int i = 0; i < SAMPLES; i++) {
      long offset = (long) (bytes * (i + random.nextDouble()) / SAMPLES);
      sum += sample(positionAt(segment, offset), segment.end);
    }
    return sum / SAMPLES;
  }

  /** Returns the position of the last frame in the block at a byte offset. Reads only indexes. */
  private long positionAt(Segment segment, long offset) {
    long low = segment.from;
    long high = segment.end;
    while (high - low > 1) {
      long middle = (low + high) >>> 1;
      if (bytesBefore(segment, middle) <= offset) {
        low = middle;
      } else {
        high = middle;
      }
    }
    return low;
  }

  private long bytesBefore(Segment segment, long position) {
    return db.bytes(db.frames(), key(segment.from), key(position));
  }

  private double sample(long from, long end) {
    long[] bytes = {0};
    long[] garbage = {0};
    db.scan(
        db.frames(),
        key(from),
        key(end),
        row -> {
          bytes[0] += row.value().length;
          garbage[0] += isGarbage(row.key()) ? row.value().length : 0;
          return bytes[0] < SAMPLE_BYTES;
        });
    return (double) garbage[0] / Math.max(1, bytes[0]);
  }

  private boolean isGarbage(byte[] frameKey) {
    byte[] row =
        db.get(db.messages, Rows.messageKey(Rows.number(frameKey, 1), Rows.number(frameKey, 2)));
    return row == null || FramePointer.of(row).position() != position(frameKey);
  }

  private static byte[] key(long position) {
    return Rows.numbers(Rows.FRAME, position);
  }

  private static long position(byte[] frameKey) {
    return Rows.number(frameKey, 0);
  }

  private static long endOf(SstFileMetaData file) {
    return position(file.largestKey()) + 1;
  }
}

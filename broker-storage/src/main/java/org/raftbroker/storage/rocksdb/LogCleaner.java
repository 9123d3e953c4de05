package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Random;
import java.util.TreeSet;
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

  private static final int MIN_SAMPLES = 16;

  /** A pass above this cost takes many samples, so cheaper passes interrupt it. */
  private static final long MAX_QUICK_COST = 16;

  private final Database db;
  private final Random random = new Random(0);

  // The costs of the requested passes, and of the current pass or 0.
  private final NavigableSet<Long> requested = new TreeSet<>();
  private long maxCost;
  // The positions that the current pass has yet to visit.
  private long from;
  private long end;
  // The lowest file count since a search last found nothing to merge.
  private int mergedFiles;

  /** Consecutive files. */
  private record Segment(List<SstFileMetaData> files) {
    long from() {
      return position(files.get(0).smallestKey());
    }

    long end() {
      return endOf(files.get(files.size() - 1));
    }

    /** Omits the leading files that outweigh the rest, so that merges rarely repeat a file. */
    Segment tail() {
      long rest = files.stream().skip(1).mapToLong(SstFileMetaData::size).sum();
      return rest > 0 && files.get(0).size() > rest
          ? new Segment(files.subList(1, files.size())).tail()
          : this;
    }
  }

  LogCleaner(Database db) {
    this.db = db;
  }

  /** Requests a pass that rewrites at most {@code cost} bytes for each byte that it frees. */
  void request(long cost) {
    requested.add(cost);
    requested.add(Math.min(cost, MAX_QUICK_COST));
    if (maxCost > MAX_QUICK_COST) {
      requested.add(maxCost);
      maxCost = 0;
    }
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
      Segment small = segment.tail();
      if (small.files.size() >= MAX_FILES) {
        rewrite(small);
        return true;
      }
    }
    mergedFiles = files;
    return false;
  }

  private boolean continuePass(long roomBytes) {
    if (maxCost == 0) {
      maxCost = Objects.requireNonNullElse(requested.pollFirst(), 0L);
      from = 0;
      end = Long.MAX_VALUE;
    }
    List<Segment> ahead = maxCost == 0 ? List.of() : segments(from, roomBytes);
    end = ahead.isEmpty() ? from : Math.min(end, ahead.get(ahead.size() - 1).end());
    boolean hasFreed = false;
    long left = roomBytes;
    for (int i = 0; i < SEGMENTS_PER_CALL && left > 0 && from < end; i++) {
      Segment segment = ahead.get(i);
      if (isWorthRewriting(segment)) {
        left -= rewrite(segment);
        hasFreed = true;
      }
      from = segment.end();
    }
    if (from >= end) {
      maxCost = 0;
    }
    return hasFreed;
  }

  private long rewrite(Segment segment) {
    return db.deleteFrames(key(segment.from()), key(segment.end()), this::isGarbage);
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
      segments.add(new Segment(files.subList(first, next)));
    }
    return segments;
  }

  /** Confirms a low estimate, because repeated passes would each have a few lucky samples. */
  private boolean isWorthRewriting(Segment segment) {
    double minShare = 1.0 / (maxCost + 1);
    double estimate = estimate(segment);
    return estimate > 0.5
        || (estimate >= minShare / 2 && measure(segment.from(), segment.end()) >= minShare);
  }

  /** Estimates the share of a segment's disk space that is garbage, from random blocks. */
  private double estimate(Segment segment) {
    long bytes = bytesBefore(segment, segment.end());
    long samples = Math.max(MIN_SAMPLES, 2 * maxCost);
    double sum = 0;
    for (int i = 0; i < samples; i++) {
      long last = positionAt(segment, (long) (bytes * (i + random.nextDouble()) / samples));
      long blockOffset = bytesBefore(segment, last);
      sum +=
          measure(
              blockOffset == 0 ? segment.from() : positionAt(segment, blockOffset - 1) + 1,
              last + 1);
    }
    return sum / samples;
  }

  /** Returns the position of the last frame in the block at a byte offset. Reads only indexes. */
  private long positionAt(Segment segment, long offset) {
    long low = segment.from();
    long high = segment.end();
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
    return db.bytes(db.frames(), key(segment.from()), key(position));
  }

  /** Returns the exact share of garbage among the frames in a range of positions. */
  private double measure(long from, long end) {
    long[] bytes = {0};
    long[] garbage = {0};
    db.scan(
        db.frames(),
        key(from),
        key(end),
        row -> {
          bytes[0] += row.value().length;
          garbage[0] += isGarbage(row.key()) ? row.value().length : 0;
          return true;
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

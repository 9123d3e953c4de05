package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.server.protocol.TermIndex;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ratis.LogScan.Ending;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs a replica's log files after a crash, before Ratis opens them. Ratis fsyncs file contents
 * but not directory entries, and treats every checksum mismatch as corruption, even in preallocated
 * space. A power failure can leave a torn last entry, a complete segment under its old name, and
 * files that had already been deleted.
 *
 * <p>Fsynced data is never removed unless a snapshot covers it. Corruption is left for Ratis to
 * reject.
 */
final class LogFiles {
  private static final Logger log = LoggerFactory.getLogger(LogFiles.class);

  private static final Pattern CLOSED = Pattern.compile("log_(\\d+)-(\\d+)");
  private static final Pattern OPEN = Pattern.compile("log_inprogress_(\\d+)");

  private static final int DROPPED_FILES = 10;

  private final Path groupDirectory;

  // Confined to the thread that starts the replica.
  private @Nullable Extent extent;
  private boolean damaged;

  LogFiles(Path groupDirectory) {
    this.groupDirectory = groupDirectory;
  }

  /**
   * A log segment file.
   *
   * @param last index of its last entry; {@code first - 1} if the segment is empty
   * @param lastTerm term of its last entry; -1 if the segment was not read
   */
  record Segment(Path file, long first, long last, long lastTerm) {}

  /** The range of entries in the log. */
  private record Extent(long firstIndex, TermIndex last) {}

  /**
   * Repairs the log as far as possible.
   *
   * @param snapshotIndex index of the replica's latest snapshot; -1 if it has none
   * @return term of the last entry; 0 if there is none, or if the end of the log is corrupt
   */
  long repair(long snapshotIndex) throws IOException {
    List<Segment> segments = segments();
    for (int i = 0; i < segments.size(); i++) {
      if (OPEN.matcher(segments.get(i).file.getFileName().toString()).matches()) {
        Segment repaired = repaired(segments.get(i), i == segments.size() - 1);
        if (repaired == null) {
          damaged = true;
          return 0;
        }
        segments.set(i, repaired);
      }
    }
    segments.removeIf(segment -> segment.last < segment.first);
    dropBeforeGap(segments, snapshotIndex);
    extent = segments.isEmpty() ? null : extent(segments);
    return extent == null ? 0 : extent.last.getTerm();
  }

  /**
   * Checks that the log and the store together contain every entry. Ratis applies an entry only
   * after its fsync, so a crash never leaves a store that is ahead of its log.
   *
   * @param snapshotIndex index of the replica's latest snapshot; -1 if it has none
   * @param appliedIndex index of the last entry in the store, not below the snapshot index
   * @throws CorruptedFileException if entries are missing
   */
  void requireComplete(long snapshotIndex, long appliedIndex) throws CorruptedFileException {
    if (damaged) {
      return; // Ratis will reject the corrupt log
    }
    long last = extent == null ? snapshotIndex : Math.max(extent.last.getIndex(), snapshotIndex);
    if (last < appliedIndex) {
      throw damage("the log ends at entry " + last + ", but the store has applied " + appliedIndex);
    }
    if (extent != null && extent.firstIndex > appliedIndex + 1) {
      throw damage(
          String.format(
              "the log begins at entry %s, but the store has applied only %s",
              extent.firstIndex, appliedIndex));
    }
  }

  private CorruptedFileException damage(String what) {
    return new CorruptedFileException(groupDirectory.toFile(), what);
  }

  /**
   * Removes the log if the snapshot is newer than its last entry, because Ratis could not append to
   * it.
   */
  void dropIfBehind(long snapshotIndex) throws IOException {
    if (extent != null && extent.last.getIndex() < snapshotIndex) {
      for (Segment segment : segments()) {
        Files.delete(segment.file);
      }
      extent = null;
    }
  }

  /**
   * Moves the oldest segments to the retained log, until at most {@code keptBytes} of segments
   * remain before the snapshot index.
   */
  void shorten(long snapshotIndex, long keptBytes, RetainedLog retained) throws IOException {
    List<Segment> oldest = endingBefore(firstWithin(snapshotIndex, keptBytes));
    retained.add(oldest);
    for (Segment old : oldest) {
      Files.delete(old.file);
    }
  }

  /**
   * Returns the index of the first entry to keep, so that at most {@code keptBytes} of segments
   * remain before the snapshot index.
   */
  long firstWithin(long snapshotIndex, long keptBytes) throws IOException {
    List<Segment> old = endingBefore(snapshotIndex);
    long bytes = 0;
    for (int i = old.size() - 1; i >= 0; i--) {
      bytes += Files.size(old.get(i).file);
      if (bytes > keptBytes) {
        return old.get(i).last + 1;
      }
    }
    return 0;
  }

  /**
   * Returns the index after the last closed segment that has entries up to {@code index}, or 0 if
   * there is no such segment.
   */
  long afterClosedUpTo(long index) throws IOException {
    return segments().stream()
        .filter(segment -> segment.first <= index)
        .mapToLong(segment -> segment.last + 1)
        .max()
        .orElse(0);
  }

  /**
   * Returns the index up to which to purge the log now, or -1 if no segment ends before {@code
   * index}.
   */
  long nextToDrop(long index) throws IOException {
    List<Segment> old = endingBefore(index);
    int files = filesPerStep(old.size());
    return files == 0 ? -1 : old.get(files - 1).last;
  }

  /**
   * Returns how many of the obsolete segments to delete at once. Freeing blocks competes with log
   * writes, so each step deletes only ten segments or a tenth of them, whichever is more.
   */
  static int filesPerStep(int obsolete) {
    return Math.min(obsolete, Math.max(DROPPED_FILES, obsolete / DROPPED_FILES));
  }

  /** Returns the size of the closed segments that contain entries from {@code index} on. */
  long bytesFrom(long index) throws IOException {
    // File.length tolerates a concurrent purge.
    return segments().stream()
        .filter(each -> each.last >= index)
        .mapToLong(each -> each.file.toFile().length())
        .sum();
  }

  /**
   * Runs a purge while its segments are open. The log's thread then only unlinks them, and the
   * calling thread frees their blocks, which takes milliseconds per file.
   */
  void deleteUpTo(long index, Runnable purge) throws IOException {
    List<FileChannel> open = new ArrayList<>();
    try {
      for (Segment segment : endingBefore(index + 1)) {
        open.add(FileChannel.open(segment.file));
      }
      purge.run();
    } finally {
      for (FileChannel file : open) {
        file.close();
      }
    }
  }

  /** Returns the closed segments whose entries all precede {@code index}, oldest first. */
  List<Segment> endingBefore(long index) throws IOException {
    return segments().stream().takeWhile(one -> 0 <= one.last && one.last < index).toList();
  }

  /** Returns the log segments, oldest first. */
  List<Segment> segments() throws IOException {
    return segmentsIn(groupDirectory.resolve("current"));
  }

  /** Returns the log segments in a directory that may not exist, oldest first. */
  static List<Segment> segmentsIn(Path directory) throws IOException {
    List<Segment> segments = new ArrayList<>();
    if (!Files.isDirectory(directory)) {
      return segments;
    }
    try (Stream<Path> files = Files.list(directory)) {
      for (Path file : files.toList()) {
        Segment segment = segment(file);
        if (segment != null) {
          segments.add(segment);
        }
      }
    }
    segments.sort(Comparator.comparingLong(Segment::first));
    return segments;
  }

  private static @Nullable Segment segment(Path file) {
    String name = file.getFileName().toString();
    Matcher closed = CLOSED.matcher(name);
    if (closed.matches()) {
      return new Segment(
          file, Long.parseLong(closed.group(1)), Long.parseLong(closed.group(2)), -1);
    }
    Matcher open = OPEN.matcher(name);
    return open.matches() ? new Segment(file, Long.parseLong(open.group(1)), -1, -1) : null;
  }

  /**
   * Truncates a segment's torn tail, which was never fsynced. Returns the repaired segment, or null
   * if the segment is corrupt.
   */
  private static @Nullable Segment repaired(Segment open, boolean isLast) throws IOException {
    LogScan scan = LogScan.of(Files.readAllBytes(open.file));
    if (scan.ending() == Ending.DAMAGED) {
      return null;
    }
    if (scan.ending() == Ending.TORN) {
      log.atWarn()
          .addKeyValue("file", open.file)
          .addKeyValue("position", scan.end())
          .log("truncated incomplete log entries after a crash");
    }
    // Truncation also removes the preallocated space, which Ratis would otherwise read byte by
    // byte.
    truncateAndSync(open.file, scan.entries() == 0 ? 0 : scan.end());
    long last = open.first + scan.entries() - 1;
    if (isLast || scan.entries() == 0) {
      return new Segment(open.file, open.first, last, scan.lastTerm());
    }
    // Redo the rename that was lost in the crash. This segment must be complete, because a later
    // segment exists.
    Path closed = open.file.resolveSibling("log_" + open.first + "-" + last);
    Files.move(open.file, closed);
    return new Segment(closed, open.first, last, scan.lastTerm());
  }

  /**
   * Truncates and fsyncs a file. A file without entries is left for Ratis to delete. The fsync is
   * always needed: entries that a killed process wrote but did not fsync can still be read, and are
   * treated as durable from now on.
   */
  private static void truncateAndSync(Path file, int end) throws IOException {
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.truncate(end);
      channel.force(true);
    }
  }

  /**
   * Deletes the segments that precede a gap in the log, provided that the snapshot covers both
   * those segments and the gap.
   */
  private static void dropBeforeGap(List<Segment> segments, long snapshotIndex) throws IOException {
    for (int i = segments.size() - 1; i > 0; i--) {
      long first = segments.get(i).first;
      if (segments.get(i - 1).last + 1 < first && first <= snapshotIndex + 1) {
        for (Segment old : segments.subList(0, i)) {
          Files.delete(old.file);
        }
        segments.subList(0, i).clear();
        return;
      }
    }
  }

  private static Extent extent(List<Segment> segments) throws IOException {
    Segment last = segments.getLast();
    long term =
        last.lastTerm >= 0 ? last.lastTerm : LogScan.of(Files.readAllBytes(last.file)).lastTerm();
    return new Extent(segments.get(0).first, TermIndex.valueOf(term, last.last));
  }
}

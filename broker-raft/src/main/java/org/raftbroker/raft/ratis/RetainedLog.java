package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.replica.DurableFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The log segments that Ratis has purged, but another replica or a backup still needs. Ratis keeps
 * objects on the heap for each entry in its log; these segments are hard links that cost one small
 * object per file. They contain only committed entries and have no gaps. Losing them costs a
 * snapshot transfer, but no data.
 *
 * <p>Thread-safe. No lock is held during file access.
 */
final class RetainedLog {
  private static final Logger log = LoggerFactory.getLogger(RetainedLog.class);

  private final Path directory;

  // Oldest first. Guarded by "this".
  private final List<Span> spans = new ArrayList<>();

  /**
   * A segment.
   *
   * @param offset the total size of the segments that were added before it
   */
  private record Span(long first, long last, long offset, long bytes) {
    long end() {
      return offset + bytes;
    }
  }

  /** Creates an empty log for the given directory of a Raft group. */
  RetainedLog(Path groupDirectory) {
    this.directory = SnapshotDirectory.dispensable(groupDirectory).resolve("retained");
  }

  /** Finds the segments of the previous process. A crash may have left gaps. */
  void load() throws IOException {
    for (LogFiles.Segment segment : LogFiles.segmentsIn(directory)) {
      append(segment);
    }
  }

  /** Keeps closed segments that Ratis is about to purge. They must be in log order. */
  void add(List<LogFiles.Segment> segments) throws IOException {
    List<LogFiles.Segment> added =
        segments.stream().filter(each -> each.first() >= nextIndex()).toList();
    if (added.isEmpty()) {
      return;
    }
    for (Path parent : List.of(directory.resolveSibling(""), directory)) {
      // Never create the group's directory, because the replica may just have been deleted.
      if (!Files.exists(parent)) {
        DurableFiles.sync(Files.createDirectory(parent).resolve(".."));
      }
    }
    for (LogFiles.Segment segment : added) {
      Path link = directory.resolve(segment.file().getFileName());
      Files.deleteIfExists(link);
      Files.createLink(link, segment.file());
      append(segment);
    }
    DurableFiles.sync(directory);
  }

  private void append(LogFiles.Segment segment) throws IOException {
    if (segment.first() != nextIndex()) {
      delete(Long.MAX_VALUE, Integer.MAX_VALUE);
    }
    long bytes = Files.size(segment.file());
    synchronized (this) {
      spans.add(new Span(segment.first(), segment.last(), endOffset(), bytes));
    }
  }

  /** Deletes some of the segments that end before an index; see {@link LogFiles#filesPerStep}. */
  void trim(long index) throws IOException {
    delete(index, LogFiles.filesPerStep(countBefore(index)));
  }

  private void delete(long beforeIndex, int maxFiles) throws IOException {
    List<Span> deleted;
    synchronized (this) {
      List<Span> oldest = spans.subList(0, Math.min(countBefore(beforeIndex), maxFiles));
      deleted = List.copyOf(oldest);
      oldest.clear();
    }
    for (Span span : deleted) {
      Files.deleteIfExists(file(span));
    }
  }

  /**
   * Returns the entries of the segment that contains an index, or an empty list if there is none. A
   * corrupt segment is deleted together with the earlier segments.
   */
  List<LogEntryProto> segmentOf(long index) throws IOException {
    Span span = spanOf(index);
    if (span == null) {
      return List.of();
    }
    String problem;
    try {
      List<LogEntryProto> entries = LogScan.entries(Files.readAllBytes(file(span)));
      if (entries.size() == span.last - span.first + 1) {
        return entries;
      }
      problem = "checksum mismatch";
    } catch (IOException e) {
      problem = e.toString();
    }
    if (span.equals(spanOf(index))) { // otherwise, it was trimmed meanwhile
      log.atWarn()
          .addKeyValue("file", file(span))
          .addKeyValue("why", problem)
          .log(
              "a retained log segment is unreadable; replicas that need it will receive a snapshot");
      delete(span.last + 1, Integer.MAX_VALUE);
    }
    return List.of();
  }

  /** Returns the first available entry, given the first entry of Ratis' log. */
  synchronized long firstIndex(long logStart) {
    return spans.isEmpty() || nextIndex() < logStart
        ? logStart
        : Math.min(spans.get(0).first, logStart);
  }

  /** Returns the index after the last entry, or 0 if there are no segments. */
  synchronized long nextIndex() {
    return spans.isEmpty() ? 0 : spans.getLast().last + 1;
  }

  /** Returns the size of the segments that contain entries from {@code index} on. */
  synchronized long bytesFrom(long index) {
    int before = countBefore(index);
    return before == spans.size() ? 0 : endOffset() - spans.get(before).offset;
  }

  /** Returns the first entry of the newest segments that are within both limits; 0 if all are. */
  synchronized long firstWithin(long bytes, long segments) {
    long end = endOffset();
    long excess = Math.max(countWhile(span -> end - span.offset > bytes), spans.size() - segments);
    return excess == 0 ? 0 : spans.get((int) excess - 1).last + 1;
  }

  /**
   * Returns the index after the last segment that has entries up to {@code index}, or 0 if none
   * has.
   */
  synchronized long afterSegmentsUpTo(long index) {
    int count = countWhile(span -> span.first <= index);
    return count == 0 ? 0 : spans.get(count - 1).last + 1;
  }

  private synchronized @Nullable Span spanOf(long index) {
    int before = countBefore(index);
    return before < spans.size() && spans.get(before).first <= index ? spans.get(before) : null;
  }

  private synchronized long endOffset() {
    return spans.isEmpty() ? 0 : spans.getLast().end();
  }

  private int countBefore(long index) {
    return countWhile(span -> span.last < index);
  }

  /** Returns the length of the prefix for which a predicate holds, by binary search. */
  private synchronized int countWhile(Predicate<Span> holds) {
    int low = 0;
    for (int high = spans.size(); low < high; ) {
      int middle = (low + high) >>> 1;
      if (holds.test(spans.get(middle))) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low;
  }

  private Path file(Span span) {
    return directory.resolve("log_" + span.first + "-" + span.last);
  }
}

package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Target;

/**
 * Reclaims {@link DeadFrames} from the {@link MessageLog}, by rewriting the files with the highest
 * share of garbage first (the greedy policy of Rosenblum and Ousterhout, 1992). Frames keep their
 * positions, so the message rows do not change, and a crash needs no recovery.
 *
 * <p>Confined to the thread that compacts.
 */
final class LogCleaner {
  /** Limits the duration of one call, because a node's stores share the thread. */
  private static final int FILES_PER_CALL = 64;

  /** This many small files are merged, because every flush adds a file, however small. */
  private static final int MIN_MERGED_FILES = 16;

  private static final long MAX_MERGED_BYTES = 32L << 20;

  private static final int UNKNOWN = -1;

  private final Database db;
  private final DeadFrames dead;
  private final LongSupplier appliedIndex;

  // The log's files by their exclusive end, and the file count at which they were listed.
  private final NavigableMap<Long, Segment> files = new TreeMap<>();
  private int listedFiles = UNKNOWN;
  // The lowest file count since a search last found nothing to merge.
  private int mergedFiles;
  // Whether a limit made the last call leave profitable files.
  private boolean isUnfinished;

  /** A range of positions that consists of whole files, and the size of these files. */
  private record Segment(long from, long end, long bytes) {
    Segment plus(Segment next) {
      return new Segment(from, next.end, bytes + next.bytes);
    }
  }

  private record Candidate(Segment file, long deadBytes) {
    /** Returns the bytes read per byte freed. */
    double cost() {
      return (double) file.bytes / deadBytes;
    }
  }

  LogCleaner(Database db, DeadFrames dead, LongSupplier appliedIndex) {
    this.db = db;
    this.dead = dead;
    this.appliedIndex = appliedIndex;
  }

  /**
   * Rewrites the most profitable files, and returns whether there were any.
   *
   * @param maxCost the maximum number of bytes to read for each byte of garbage
   * @param minBytes does nothing unless it would free this much, because each call flushes the
   *     store
   * @param roomBytes stops after writing about this much
   */
  boolean clean(long maxCost, long minBytes, long roomBytes) {
    List<Candidate> candidates =
        files().values().stream()
            .map(file -> new Candidate(file, dead.garbage(file.end).bytes()))
            .filter(candidate -> candidate.cost() <= maxCost)
            .sorted(Comparator.comparingDouble(Candidate::cost))
            .toList();
    if (candidates.stream().mapToLong(Candidate::deadBytes).sum() < (isUnfinished ? 1 : minBytes)) {
      isUnfinished = false;
      return false;
    }
    List<Segment> best = candidates.stream().limit(FILES_PER_CALL).map(Candidate::file).toList();
    isUnfinished = rewrite(best, roomBytes) < candidates.size();
    return true;
  }

  /** Returns the files that have any dead frame. A cleaning or a merge invalidates them. */
  List<Target> targets() {
    List<Target> targets = new ArrayList<>();
    for (Segment file : listFiles().values()) {
      DeadFrames.Garbage garbage = dead.garbage(file.end);
      if (garbage.bytes() > 0) {
        targets.add(new Target(garbage.oldestIndex(), file.bytes, index -> rewrite(file, index)));
      }
    }
    return targets;
  }

  /** Merges one run of small files, and returns whether there was one. */
  boolean mergeSmallFiles(long roomBytes) {
    int count = db.frameFiles();
    mergedFiles = Math.min(mergedFiles, count);
    if (count < mergedFiles + MIN_MERGED_FILES) {
      return false;
    }
    for (List<Segment> run : runs(Math.min(MAX_MERGED_BYTES, roomBytes))) {
      List<Segment> small = withoutLargeHead(run);
      if (small.size() >= MIN_MERGED_FILES) {
        rewrite(small.stream().reduce(Segment::plus).stream().toList(), roomBytes);
        return true;
      }
    }
    mergedFiles = count;
    return false;
  }

  /** Divides the files into runs of at most {@code maxBytes}, unless a single file is larger. */
  private List<List<Segment>> runs(long maxBytes) {
    List<List<Segment>> runs = new ArrayList<>();
    long leftBytes = 0;
    for (Segment file : files().values()) {
      if (file.bytes > leftBytes) {
        runs.add(new ArrayList<>());
        leftBytes = maxBytes;
      }
      runs.getLast().add(file);
      leftBytes -= file.bytes;
    }
    return runs;
  }

  /** Omits the leading files that outweigh the rest, so that merges rarely repeat a file. */
  private static List<Segment> withoutLargeHead(List<Segment> run) {
    long rest = run.stream().skip(1).mapToLong(Segment::bytes).sum();
    return rest > 0 && run.get(0).bytes > rest ? withoutLargeHead(run.subList(1, run.size())) : run;
  }

  /** Returns how many of the segments fitted. */
  private int rewrite(List<Segment> segments, long roomBytes) {
    long flushedIndex = appliedIndex.getAsLong();
    db.flush();
    long leftBytes = roomBytes;
    int done = 0;
    while (done < segments.size() && leftBytes > 0) {
      leftBytes -= rewrite(segments.get(done++), flushedIndex);
    }
    return done;
  }

  private long rewrite(Segment segment, long flushedIndex) {
    listedFiles = UNKNOWN;
    return dead.delete(segment.from, segment.end, flushedIndex);
  }

  private NavigableMap<Long, Segment> files() {
    return listedFiles == db.frameFiles() ? files : listFiles();
  }

  private NavigableMap<Long, Segment> listFiles() {
    int count = db.frameFiles();
    NavigableMap<Long, Long> bytesByEnd = new TreeMap<>();
    db.files(db.frames())
        .forEach(file ->
            bytesByEnd.merge(Rows.number(file.largestKey(), 0) + 1, file.size(), Long::sum));
    files.clear();
    bytesByEnd.forEach((end, bytes) ->
        files.put(end, new Segment(files.isEmpty() ? 0 : files.lastKey(), end, bytes)));
    dead.divide(files.navigableKeySet());
    listedFiles = count;
    return files;
  }
}

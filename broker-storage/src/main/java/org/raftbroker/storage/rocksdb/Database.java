package org.raftbroker.storage.rocksdb;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.StoreException;
import org.rocksdb.Checkpoint;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.CompactRangeOptions.BottommostLevelCompaction;
import org.rocksdb.EnvOptions;
import org.rocksdb.FlushOptions;
import org.rocksdb.IngestExternalFileOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.Options;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.ReadTier;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Slice;
import org.rocksdb.SstFileMetaData;
import org.rocksdb.SstFileWriter;
import org.rocksdb.Status;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;

/**
 * An open RocksDB database: rows by key, in two or three column families. Reads and writes hold a
 * shared lock, because native memory must not be released while they use it. Thread-safe; fails
 * with a {@link StoreException}, including after it has been closed.
 */
final class Database implements AutoCloseable {
  /**
   * The polling interval during a write stall. Short compared with the flush or compaction that
   * ends the stall.
   */
  private static final long ROOM_POLL_NANOS = 1_000_000;

  /** Maximum delay before a throttled write is retried, because throttling may end at any time. */
  private static final long MAX_DELAY_NANOS = 1_000_000_000;

  /** Returned by {@link #getInMemory} if a disk read is required. */
  static final byte[] NOT_IN_MEMORY = {};

  /** The file in which {@link #deleteFrames} collects tombstones. */
  private static final String TOMBSTONES_FILE = "tombstones.tmp";

  private static final int FRAMES = 2;

  private final RocksDB db;
  private final ColumnFamilyOptions frameOptions;
  // Held for writing to add a column family, so that no flush in progress can omit it.
  private final ReentrantReadWriteLock familyLock = new ReentrantReadWriteLock();
  private volatile @Nullable MutableColumnFamilyOptions bufferSizes;
  private final List<ColumnFamilyHandle> families;
  final ColumnFamilyHandle rows;
  final ColumnFamilyHandle messages;
  private final Path directory;
  private final WriteOptions noWal = new WriteOptions().setDisableWAL(true).setNoSlowdown(true);
  private final ReadOptions fromMemory = new ReadOptions().setReadTier(ReadTier.BLOCK_CACHE_TIER);
  private final CompactRangeOptions compactOptions =
      new CompactRangeOptions().setExclusiveManualCompaction(false);
  private final CompactRangeOptions forcedOptions =
      new CompactRangeOptions()
          .setExclusiveManualCompaction(false)
          .setBottommostLevelCompaction(BottommostLevelCompaction.kForceOptimized);
  private final ReentrantReadWriteLock open = new ReentrantReadWriteLock();
  private boolean closed;

  /** A key and its value. Rows are never compared, so array components are safe. */
  @SuppressWarnings("ArrayRecordComponent")
  record Row(byte[] key, byte[] value) {}

  /**
   * @param families the default and message column families, and the frame column family if it
   *     exists. They are closed with the database
   */
  Database(
      RocksDB db,
      List<ColumnFamilyHandle> families,
      ColumnFamilyOptions frameOptions,
      Path directory) {
    this.frameOptions = frameOptions;
    this.db = db;
    this.families = new CopyOnWriteArrayList<>(families);
    this.rows = families.get(0);
    this.messages = families.get(1);
    this.directory = directory;
  }

  boolean hasFrames() {
    return families.size() > FRAMES;
  }

  /**
   * Returns the frame column family. It is created on first use, because releases before 1.3 cannot
   * open a database that has it.
   */
  ColumnFamilyHandle frames() {
    if (!hasFrames()) {
      whileOpen("extend", familyLock.writeLock(), () -> hasFrames() || addFrames());
    }
    return families.get(FRAMES);
  }

  private boolean addFrames() throws RocksDBException {
    families.add(
        db.createColumnFamily(new ColumnFamilyDescriptor(Rows.FRAMES_FAMILY, frameOptions)));
    if (bufferSizes != null) {
      db.setOptions(frames(), bufferSizes);
    }
    return true;
  }

  interface Action<T> {
    T run() throws RocksDBException;
  }

  /**
   * Runs an action, and prevents the database from being closed while the action runs.
   *
   * @param verb describes the action in error messages
   */
  <T> T whileOpen(String verb, Action<T> action) {
    open.readLock().lock();
    try {
      if (closed) {
        throw problem("is closed");
      }
      return action.run();
    } catch (RocksDBException e) {
      throw failure(verb, directory, e);
    } finally {
      open.readLock().unlock();
    }
  }

  private <T> T whileOpen(String verb, Lock lock, Action<T> action) {
    return whileOpen(
        verb,
        () -> {
          lock.lock();
          try {
            return action.run();
          } finally {
            lock.unlock();
          }
        });
  }

  byte @Nullable [] get(byte[] key) {
    return get(rows, key);
  }

  byte @Nullable [] get(ColumnFamilyHandle family, byte[] key) {
    return whileOpen("read", () -> db.get(family, key));
  }

  /**
   * Returns the value of each key, or null. RocksJava also returns null for a lookup that has
   * failed, so only {@link #get} can prove that a row does not exist.
   */
  List<byte @Nullable []> tryGetAll(ColumnFamilyHandle family, List<byte[]> keys) {
    if (keys.isEmpty()) {
      return List.of(); // RocksJava asserts that there is a key
    }
    return whileOpen(
        "read", () -> db.multiGetAsList(Collections.nCopies(keys.size(), family), keys));
  }

  /**
   * Returns a value without reading the disk. Returns null if the row does not exist, or {@link
   * #NOT_IN_MEMORY} if a disk read is required.
   */
  byte @Nullable [] getInMemory(ColumnFamilyHandle family, byte[] key) {
    return whileOpen(
        "read",
        () -> {
          try {
            return db.get(family, fromMemory, key);
          } catch (RocksDBException e) {
            if (isIncomplete(e)) {
              return NOT_IN_MEMORY;
            }
            throw e;
          }
        });
  }

  /**
   * Passes rows before {@code end} to {@code wanted}, in ascending key order, until it returns
   * false.
   */
  void scan(ColumnFamilyHandle family, byte[] from, byte[] end, Predicate<Row> wanted) {
    iterate(family, from, end, 0, iterator -> wanted.test(row(iterator)));
  }

  /**
   * Like {@link #scan}, for message rows. A read-ahead of 0 selects RocksDB's default, which starts
   * small.
   */
  void scanMessages(byte[] from, byte[] end, int readAheadBytes, Predicate<Row> wanted) {
    iterate(messages, from, end, readAheadBytes, iterator -> wanted.test(row(iterator)));
  }

  interface RowVisitor {
    boolean test(Row row) throws RocksDBException;
  }

  /** Like {@link #scan}, for a visitor that writes to a batch or a file. */
  void visit(ColumnFamilyHandle family, byte[] from, byte[] end, RowVisitor wanted) {
    iterate(family, from, end, 0, iterator -> wanted.test(row(iterator)));
  }

  private interface Visitor {
    boolean test(RocksIterator iterator) throws RocksDBException;
  }

  private void iterate(
      ColumnFamilyHandle family, byte[] from, byte[] end, int readAheadBytes, Visitor wanted) {
    whileOpen(
        "read",
        () -> {
          try (Slice upper = new Slice(end);
              ReadOptions options =
                  new ReadOptions().setIterateUpperBound(upper).setReadaheadSize(readAheadBytes);
              RocksIterator iterator = db.newIterator(family, options)) {
            iterator.seek(from);
            while (iterator.isValid() && wanted.test(iterator)) {
              iterator.next();
            }
            iterator.status();
          }
          return true;
        });
  }

  /**
   * Returns the first rows of a range, converted by the function {@code as}. The function can
   * return null to skip a row.
   */
  <T> List<T> list(
      ColumnFamilyHandle family,
      byte[] from,
      byte[] end,
      int limit,
      Function<Row, @Nullable T> as) {
    List<T> found = new ArrayList<>();
    if (limit > 0) {
      scan(
          family,
          from,
          end,
          row -> {
            T item = as.apply(row);
            if (item != null) {
              found.add(item);
            }
            return found.size() < limit;
          });
    }
    return found;
  }

  /** Returns the first row of a range, or null if the range is empty. */
  @Nullable Row first(ColumnFamilyHandle family, byte[] from, byte[] end) {
    List<Row> first = list(family, from, end, 1, row -> row);
    return first.isEmpty() ? null : first.get(0);
  }

  /**
   * Returns the last row from {@code from} up to {@code to}, inclusive, or null if there is none.
   */
  @Nullable Row last(byte[] from, byte[] to) {
    Optional<Row> last =
        whileOpen(
            "read",
            () -> {
              try (Slice lower = new Slice(from);
                  ReadOptions options = new ReadOptions().setIterateLowerBound(lower);
                  RocksIterator iterator = db.newIterator(rows, options)) {
                iterator.seekForPrev(to);
                iterator.status();
                return iterator.isValid() ? Optional.of(row(iterator)) : Optional.empty();
              }
            });
    return last.orElse(null);
  }

  /** Returns the keys of a range, without reading the values, which may be large messages. */
  List<byte[]> keys(ColumnFamilyHandle family, byte[] from, byte[] end) {

    List<byte[]> keys = new ArrayList<>();
    iterate(family, from, end, 0, iterator -> keys.add(iterator.key()));
    return keys;
  }

  private static Row row(RocksIterator iterator) {
    return new Row(iterator.key(), iterator.value());
  }

  /**
   * Writes a batch atomically. RocksDB's write stalls have no timeout, and last forever on a full
   * disk. This method also waits, but fails once a file write has failed.
   */
  void write(WriteBatch batch) throws RocksDBException {
    while (true) {
      try {
        db.write(noWal, batch);
        return;
      } catch (RocksDBException e) {
        if (!isIncomplete(e)) {
          throw e;
        }
        if (hasFailed()) {
          throw new RocksDBException(
              "a file could not be written; check that the disk has space and is healthy");
        }
        LockSupport.parkNanos(ROOM_POLL_NANOS + delayNanos(batch));
      }
    }
  }

  /**
   * Adds rows with distinct keys to a batch, in key order. The memtable then finds each row's place
   * near the previous row, instead of searching from the top. Sorts the list.
   */
  static void putSorted(WriteBatch batch, ColumnFamilyHandle family, List<Row> rows)
      throws RocksDBException {
    rows.sort((one, other) -> Arrays.compareUnsigned(one.key, other.key));
    for (Row row : rows) {
      batch.put(family, row.key, row.value);
    }
  }

  /** Like {@link #write}, for a caller that does not keep the database open. */
  void update(WriteBatch batch) {
    whileOpen(
        "write",
        () -> {
          write(batch);
          return true;
        });
  }

  /**
   * Returns how long a rejected batch must wait while RocksDB throttles writes because compaction
   * is behind. Both the rejected attempt and the next attempt count against the write rate limit.
   * Faster retries would exhaust that limit, and no write would succeed until the compaction ends.
   */
  private long delayNanos(WriteBatch batch) throws RocksDBException {
    long bytesPerSecond = db.getLongProperty("rocksdb.actual-delayed-write-rate");
    return bytesPerSecond == 0
        ? 0
        : Math.min(
            MAX_DELAY_NANOS, TimeUnit.SECONDS.toNanos(2 * batch.getDataSize()) / bytesPerSecond);
  }

  private static boolean isIncomplete(RocksDBException e) {
    Status status = e.getStatus();
    return status != null && status.getCode() == Status.Code.Incomplete;
  }

  /** Flushes the memtables, and hard-links all files into a new directory. */
  void checkpoint(Path target) {
    whileOpen(
        "copy",
        familyLock.readLock(),
        () -> {
          try (Checkpoint checkpoint = Checkpoint.create(db)) {
            checkpoint.createCheckpoint(target.toString());
            return target;
          }
        });
  }

  /** Returns the size of the unflushed data. */
  long bufferedBytes() {
    return whileOpen(
        "measure", () -> db.getAggregatedLongProperty("rocksdb.cur-size-all-mem-tables"));
  }

  /** Flushes the memtables and waits for completion. */
  void flush() {
    whileOpen(
        "flush",
        familyLock.readLock(),
        () -> {
          try (FlushOptions options = new FlushOptions().setWaitForFlush(true)) {
            db.flush(options, families);
            return true;
          }
        });
  }

  /**
   * Compacts a key range, which drops deleted data. Closing the database cancels the compaction.
   *
   * @return the size of the new files, which may extend beyond the range
   */
  long compact(ColumnFamilyHandle family, byte[] from, byte[] end) {
    return compact(family, from, end, compactOptions);
  }

  private long compact(
      ColumnFamilyHandle family, byte[] from, byte[] end, CompactRangeOptions options) {
    Set<String> before = files(family).map(SstFileMetaData::fileName).collect(Collectors.toSet());
    whileOpen(
        "compact",
        familyLock.readLock(),
        () -> {
          db.compactRange(family, from, end, options);
          return true;
        });
    return files(family)
        .filter(file -> !before.contains(file.fileName()))
        .mapToLong(SstFileMetaData::size)
        .sum();
  }

  /**
   * Like {@link #compact}, but leaves no row of the range that was deleted before the last flush.
   * RocksDB moves two files to the last level without merging them if one ends with the tombstone
   * of the row with which the other begins.
   */
  long erase(ColumnFamilyHandle family, byte[] from, byte[] end) {
    long bytes = compact(family, from, end);
    var levels = whileOpen("list", () -> db.getColumnFamilyMetaData(family)).levels();
    boolean hasTombstones =
        levels.getLast().files().stream()
            .anyMatch(file ->
                file.numDeletions() > 0
                    && Arrays.compareUnsigned(file.smallestKey(), end) < 0
                    && Arrays.compareUnsigned(file.largestKey(), from) >= 0);
    return bytes + (hasTombstones ? compact(family, from, end, forcedOptions) : 0);
  }

  /** Writes a tombstone for each frame to delete, in ascending key order. */
  interface Tombstones {
    void writeTo(SstFileWriter file) throws RocksDBException;
  }

  /**
   * Deletes frames whose message rows have been durably deleted, and merges the files of the range.
   * The tombstones bypass the write buffer, whose next file would otherwise overlap all files since
   * these frames.
   *
   * @param from the start of the range; neither it nor {@code end} may be a frame's key
   * @return the size of the new files
   */
  long deleteFrames(byte[] from, byte[] end, Tombstones tombstones) {
    String file = newTombstonesFile();
    compact(frames(), from, end); // moves new files down, so that the tombstones bypass level 0
    whileOpen(
        "clean",
        () -> {
          try (EnvOptions env = new EnvOptions();
              Options options = new Options();
              SstFileWriter writer = new SstFileWriter(env, options);
              IngestExternalFileOptions ingestion = new IngestExternalFileOptions()) {
            writer.open(file);
            writer.delete(from); // so that the tombstones overlap every file of the range
            tombstones.writeTo(writer);
            writer.delete(end);
            writer.finish();
            db.ingestExternalFile(frames(), List.of(file), ingestion.setMoveFiles(true));
            return true;
          }
        });
    compact(frames(), from, end);
    return bytes(frames(), from, end);
  }

  private String newTombstonesFile() {
    Path file = directory.resolve(TOMBSTONES_FILE);
    try {
      Files.deleteIfExists(file); // after a crash, it may be a hard link to an ingested file
    } catch (IOException e) {
      throw new StoreException("cannot delete " + file + ": " + e.getMessage(), e);
    }
    return file.toString();
  }

  /** Returns the number of frame files that have reached the last level. */
  int frameFiles() {
    return whileOpen(
        "measure", () -> Integer.parseInt(db.getProperty(frames(), "rocksdb.num-files-at-level2")));
  }

  /** Returns the size of the current frame files. */
  long frameBytes() {
    return hasFrames()
        ? whileOpen("measure", () -> db.getLongProperty(frames(), "rocksdb.live-sst-files-size"))
        : 0;
  }

  /** Pauses or resumes automatic compaction of the message column family. */
  void pauseCompactions(boolean paused) {
    whileOpen(
        "configure",
        () -> {
          db.setOptions(
              messages,
              MutableColumnFamilyOptions.builder().setDisableAutoCompactions(paused).build());
          return true;
        });
  }

  /** Changes the size of future write buffers and of their arena blocks. */
  void resizeBuffers(long bufferBytes, long blockBytes) {
    bufferSizes =
        MutableColumnFamilyOptions.builder()
            .setWriteBufferSize(bufferBytes)
            .setArenaBlockSize(blockBytes)
            .build();
    whileOpen(
        "configure",
        () -> {
          for (ColumnFamilyHandle family : families) {
            db.setOptions(family, bufferSizes);
          }
          return true;
        });
  }

  Stream<SstFileMetaData> files(ColumnFamilyHandle family) {
    return whileOpen("list", () -> db.getColumnFamilyMetaData(family)).levels().stream()
        .flatMap(level -> level.files().stream());
  }

  /**
   * Selects the SST files that follow {@code from}, and returns their exclusive end key, capped at
   * {@code end}. Selects files totalling about {@code bytes}, but at least one file.
   */
  byte[] keyAfter(ColumnFamilyHandle family, byte[] from, byte[] end, long bytes) {
    List<SstFileMetaData> files =
        files(family)
            .filter(file -> Arrays.compareUnsigned(file.largestKey(), from) >= 0)
            .sorted(Comparator.comparing(SstFileMetaData::largestKey, Arrays::compareUnsigned))
            .toList();
    long left = bytes;
    for (SstFileMetaData file : files) {
      left -= file.size();
      byte[] next = Arrays.copyOf(file.largestKey(), file.largestKey().length + 1);
      if (left <= 0) {
        return Arrays.compareUnsigned(next, end) < 0 ? next : end;
      }
    }
    return end;
  }

  /** Returns whether a file write has failed, in which case the database must be reopened. */
  boolean hasFailed() {
    return whileOpen("ask", () -> db.getLongProperty("rocksdb.background-errors") > 0);
  }

  /** Returns the approximate size of a key range in SST files and write buffers. */
  long bytes(ColumnFamilyHandle family, byte[] from, byte[] end) {
    return whileOpen(
        "measure",
        () -> {
          try (Slice lower = new Slice(from);
              Slice upper = new Slice(end)) {
            return db.getApproximateSizes(
                    family,
                    List.of(new Range(lower, upper)),
                    SizeApproximationFlag.INCLUDE_FILES,
                    SizeApproximationFlag.INCLUDE_MEMTABLES)[0];
          }
        });
  }

  /** Returns the size on disk plus the size of the unflushed data. */
  long bytes() {
    return whileOpen(
        "measure",
        () ->
            db.getAggregatedLongProperty("rocksdb.total-sst-files-size")
                + db.getAggregatedLongProperty("rocksdb.cur-size-all-mem-tables"));
  }

  @Override
  public synchronized void close() {
    if (!closed) {
      compactOptions.setCanceled(true); // a compaction holds the lock, perhaps for minutes
      forcedOptions.setCanceled(true);
    }
    open.writeLock().lock();
    try {
      if (!closed) {
        closed = true;
        db.cancelAllBackgroundWork(true);
        fromMemory.close();
        noWal.close();
        compactOptions.close();
        forcedOptions.close();
        families.forEach(ColumnFamilyHandle::close);
        db.close();
      }
    } finally {
      open.writeLock().unlock();
    }
  }

  /**
   * @param what the end of the error message, for example "has no name for subject 7"
   */
  StoreException problem(String what) {
    return new StoreException("the store in " + directory + " " + what);
  }

  /** Like {@link #problem}, for corruption. */
  StoreException damage(String what) {
    StoreException cause = problem("is corrupt: it " + what);
    return new StoreException(String.valueOf(cause.getMessage()), cause, true);
  }

  static StoreException failure(String verb, Path directory, RocksDBException e) {
    Status status = e.getStatus();
    boolean damage = status != null && status.getCode() == Status.Code.Corruption;
    return new StoreException(
        String.format(
            "cannot %s the store in %s%s: %s",
            verb, directory, damage ? ", which is corrupt" : "", e.getMessage()),
        e,
        damage);
  }
}

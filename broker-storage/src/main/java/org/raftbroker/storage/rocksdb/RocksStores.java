package org.raftbroker.storage.rocksdb;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.raftbroker.storage.StoreException;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.Cache;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.Env;
import org.rocksdb.IndexType;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.LRUCache;
import org.rocksdb.NativeLibraryLoader;
import org.rocksdb.Options;
import org.rocksdb.RateLimiter;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksObject;
import org.rocksdb.SstFileReader;
import org.rocksdb.WriteBufferManager;

/**
 * Opens the stores of a node's shards, creates stores from checkpoints, and holds their shared
 * block cache and write buffer memory. Must be closed after its stores. Thread-safe.
 *
 * <p>Safety-critical options: RocksDB's own write-ahead log is off, because the Raft log replaces
 * it (see {@link RocksShardStore}); all column families are flushed atomically, so that none is
 * behind the applied position; checksums are verified on every read; paranoid checks reject a
 * corrupt file when a store is opened.
 */
public final class RocksStores implements AutoCloseable {
  /** Files of a checkpoint that must be copied, because the store changes or replaces them. */
  private static final Pattern COPIED = Pattern.compile("CURRENT|(MANIFEST|OPTIONS)-\\d+");

  private static final long MAX_FILE_BYTES = 64L << 20;
  private static final long MAX_BYTES_PER_SECOND = 1L << 40;

  /** Small files let compactions skip rows that no longer change, such as most of the journal. */
  private static final long MAX_ROW_FILE_BYTES = 8L << 20;

  /**
   * The number of level-0 files that are compacted together. These files overlap if messages arrive
   * on many subjects. A higher number rewrites the lower levels less often, but a read may have to
   * check more files.
   */
  private static final int LEVEL0_FILES = 16;

  /**
   * The size of a full level-0 compaction, relative to the write buffers of both column families.
   */
  static final int COMPACTION_PER_BUFFER = 3 * LEVEL0_FILES / 2;

  /**
   * The number of level-0 files that are compacted together for non-message rows. It is low,
   * because each new idempotency key is looked up in every level-0 file.
   */
  private static final int ROW_LEVEL0_FILES = 4;

  /**
   * The number of flush and compaction threads, shared by all stores. Uses half of the CPUs,
   * because publishing needs the rest, but at least two threads, so that a flush can run during a
   * compaction.
   */
  private static final int BACKGROUND_THREADS =
      Math.max(2, Math.min(Runtime.getRuntime().availableProcessors() / 2, 8));

  /**
   * The fraction of the block cache reserved for index and filter blocks, which are read more often
   * than messages.
   */
  private static final double INDEX_SHARE = 0.25;

  private final Cache blockCache;
  private final Cache writeBufferAccount;
  private final WriteBufferManager writeBuffers;
  private final BloomFilter filter;
  private final RateLimiter writeRate;
  private final DBOptions options;
  private final ColumnFamilyOptions messageOptions;
  private final ColumnFamilyOptions rowOptions;
  private final ColumnFamilyOptions frameOptions;
  private final StoreBudget budget;
  private final DeletionDeadline deletionDeadline;

  /** Creates the shared resources for stores on a large disk, with as much heap as block cache. */
  public RocksStores(StoreConfig config, int shards) {
    this(config, shards, config.blockCacheBytes(), Long.MAX_VALUE, Long.MAX_VALUE);
  }

  /**
   * Creates the shared resources for stores on a small disk.
   *
   * @param heapBytes the heap budget for the caches of all stores
   * @param journalBytes the disk space that each store's journal may use for removed messages
   * @param compactionBytes the temporary disk space that one compaction may use. Values below a
   *     gigabyte result in smaller buffers and files, and slower writes
   */
  public RocksStores(
      StoreConfig config, int shards, long heapBytes, long journalBytes, long compactionBytes) {

    // Beyond the default size, larger buffers help only if all level-0 files fit into one
    // compaction.
    long usefulBytes =
        Math.max(
            StoreConfig.DEFAULT.writeBufferBytes(),
            Math.min(compactionBytes / COMPACTION_PER_BUFFER, config.writeBufferBytes()) * shards);
    long bufferBytes =
        Math.min(
            Math.min(config.writeBufferBytes(), usefulBytes),
            Math.max(2 * StoreBudget.MIN_WRITE_BUFFER_BYTES, compactionBytes / 4));
    RocksDB.loadLibrary();

    deletionDeadline = new DeletionDeadline(config.deletionDeadline());
    budget =
        new StoreBudget(
            shards, heapBytes, bufferBytes, Math.min(journalBytes, Journal.DEFAULT_BYTES));
    blockCache = new LRUCache(config.blockCacheBytes(), -1, false, INDEX_SHARE);
    // Account for write buffers separately from the block cache. Otherwise the memtables would
    // evict every cached block under load.
    writeBufferAccount = new LRUCache(bufferBytes);
    writeBuffers = new WriteBufferManager(bufferBytes, writeBufferAccount);
    filter = new BloomFilter(10);
    // Limit the write rate to bound temporary disk usage: files replaced by a compaction stay on
    // disk until the next snapshot, up to a second later.
    writeRate = new RateLimiter(Math.min(compactionBytes, MAX_BYTES_PER_SECOND));
    Env.getDefault().setBackgroundThreads(BACKGROUND_THREADS);
    options =
        new DBOptions()
            .setCreateIfMissing(true)
            .setCreateMissingColumnFamilies(true)
            .setAtomicFlush(true)
            .setParanoidChecks(true)
            .setWriteBufferManager(writeBuffers)
            .setRateLimiter(writeRate)
            .setMaxBackgroundJobs(BACKGROUND_THREADS)
            .setMaxOpenFiles(512)
            // Sync incrementally, so that a Raft log fsync does not wait for a whole SST file.
            .setBytesPerSync(1 << 20)
            .setKeepLogFileNum(2)
            .setMaxLogFileSize(1 << 20)
            .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
            .setStatsDumpPeriodSec(0);
    long writeBufferBytes = budget.writeBufferBytes();
    // Fit a level-0 compaction into the disk budget. It rewrites the level-0 files plus a base
    // level of at most twice their size.
    int mergedFiles =
        (int) Math.max(2, Math.min(compactionBytes / 3 / writeBufferBytes, LEVEL0_FILES));
    messageOptions =
        ColumnFamilyOptions.getColumnFamilyOptionsFromProps(inRows())
            .setWriteBufferSize(writeBufferBytes)
            .setArenaBlockSize(budget.blockBytes())
            .setMaxWriteBufferNumber(3)
            .setLevel0FileNumCompactionTrigger(mergedFiles)
            .setLevel0SlowdownWritesTrigger(2 * mergedFiles)
            .setLevel0StopWritesTrigger(3 * mergedFiles)
            // Every level-0 compaction rewrites the base level, so keep it small. A flushed file is
            // far smaller than a write buffer if its frames went to the message log.
            .setMaxBytesForLevelBase(2 * writeBufferBytes)
            // Size the files so that a lower-level compaction, which merges one file with about ten
            // files of the next level, fits into the disk budget.
            .setTargetFileSizeBase(Math.min(compactionBytes / 12, MAX_FILE_BYTES))
            .setMaxCompactionBytes(Math.min(compactionBytes, 25 * MAX_FILE_BYTES))
            // Use the same compression for all levels, so that a non-overlapping file can move to
            // the next level without being rewritten. RocksDB stores blocks uncompressed if
            // compression does not make them smaller.
            .setCompressionType(CompressionType.LZ4_COMPRESSION)
            .setTableFormatConfig(tableFormat().setBlockSize(16 * 1024).setFilterPolicy(filter));
    rowOptions =
        new ColumnFamilyOptions(messageOptions)
            .setLevel0FileNumCompactionTrigger(ROW_LEVEL0_FILES)
            .setLevel0SlowdownWritesTrigger(2 * LEVEL0_FILES)
            .setLevel0StopWritesTrigger(3 * LEVEL0_FILES)
            .setMaxBytesForLevelBase(writeBufferBytes)
            .setTargetFileSizeBase(
                Math.min(messageOptions.targetFileSizeBase(), MAX_ROW_FILE_BYTES))
            .setMemtableWholeKeyFiltering(true)
            .setMemtablePrefixBloomSizeRatio(0.01);
    frameOptions = frameOptions();
  }

  /**
   * Returns options under which each flushed file moves to the last level at once, without being
   * rewritten. The middle level stays empty for the tombstones of {@link Database#deleteFrames}.
   */
  private ColumnFamilyOptions frameOptions() {
    return new ColumnFamilyOptions()
        .setWriteBufferSize(budget.writeBufferBytes())
        .setArenaBlockSize(budget.blockBytes())
        .setMaxWriteBufferNumber(3)
        .setNumLevels(3)
        .setLevelCompactionDynamicLevelBytes(false)
        .setMaxBytesForLevelBase(1)
        .setLevel0FileNumCompactionTrigger(1)
        .setLevel0SlowdownWritesTrigger(2 * LEVEL0_FILES)
        .setLevel0StopWritesTrigger(3 * LEVEL0_FILES)
        // RocksDB would count the whole last level as pending, and throttle writes.
        .setSoftPendingCompactionBytesLimit(0)
        .setHardPendingCompactionBytesLimit(0)
        .setTargetFileSizeBase(messageOptions.targetFileSizeBase())
        .setCompressionType(CompressionType.LZ4_COMPRESSION)
        // Blocks are small, because a subject's frames are scattered.
        .setTableFormatConfig(tableFormat().setBlockSize(8 * 1024));
  }

  private BlockBasedTableConfig tableFormat() {
    return new BlockBasedTableConfig()
        .setBlockCache(blockCache)
        // Index and filter blocks are not pinned for level-0 files, although that is
        // often advised: they would stay pinned when the files move down, and
        // eventually fill the whole cache.
        .setCacheIndexAndFilterBlocks(true)
        // Partition indexes and filters, so that a read needs one small partition per
        // level. As one block, the filter of a large file would not fit into the cache,
        // and each lookup of a new idempotency key would read all of it.
        .setIndexType(IndexType.kTwoLevelIndexSearch)
        .setPartitionFilters(true)
        .setMetadataBlockSize(4 * 1024)
        .setFormatVersion(5);
  }

  /**
   * Returns an option that makes the memtable keep an insert hint per subject, because a new row
   * usually follows the subject's last row. RocksDB's Java API exposes this option only as a
   * string.
   */
  private static Properties inRows() {
    Properties hints = new Properties();
    hints.setProperty(
        "memtable_insert_with_hint_prefix_extractor",
        "rocksdb.FixedPrefix." + Rows.numbers(Rows.MESSAGE, 0).length);
    return hints;
  }

  /**
   * Loads RocksDB's native library from a file in {@code directory}, overwriting the file on every
   * start. Without this call, RocksDB extracts the library into the temporary directory under a new
   * name each time, and a process that is killed leaves it there. The environment variable
   * ROCKSDB_SHAREDLIB_DIR overrides the directory.
   *
   * @throws IOException if the library cannot be written there or loaded from there
   */
  public static void loadLibrary(Path directory) throws IOException {
    String override = System.getenv("ROCKSDB_SHAREDLIB_DIR");
    String where = override == null ? directory.toString() : override;
    try {
      NativeLibraryLoader.getInstance().loadLibrary(where);
    } catch (IOException | UnsatisfiedLinkError e) {
      throw new IOException(
          String.format(
              "RocksDB's native library cannot be loaded from %s: %s; the directory must"
                  + " be writable and its files executable; choose a different directory with"
                  + " the environment variable ROCKSDB_SHAREDLIB_DIR",
              where, e.getMessage()),
          e);
    }
  }

  /** Returns the deletion deadline of the open stores. */
  public DeletionDeadline deletionDeadline() {
    return deletionDeadline;
  }

  /** Opens or creates a store; fails if it is corrupt, or locked by another process. */
  public RocksShardStore open(Path directory) {
    try {
      Files.createDirectories(directory);
      if (!exists(directory) && !tables(directory).isEmpty()) {
        // Fail instead of opening, because RocksDB would create an empty store and delete the SST
        // files.
        throw new StoreException(
            "cannot open the store in "
                + directory
                + ", which is corrupt: it contains SST files but no CURRENT file",
            new IOException("no CURRENT"),
            true);
      }
      List<ColumnFamilyHandle> families = new ArrayList<>();
      RocksDB db = RocksDB.open(options, directory.toString(), familiesOf(directory), families);
      Database database = new Database(db, families, frameOptions, directory);
      try {
        return new RocksShardStore(database, budget, deletionDeadline);
      } catch (RuntimeException | Error e) {
        database.close(); // otherwise this process would keep the directory locked
        throw e;
      }
    } catch (RocksDBException e) {
      throw Database.failure("open", directory, e);
    } catch (IOException e) {
      throw new StoreException(
          "cannot create the store in " + directory + ": " + e.getMessage(), e);
    }
  }

  private List<ColumnFamilyDescriptor> familiesOf(Path directory) throws RocksDBException {
    var rows = new ColumnFamilyDescriptor(RocksDB.DEFAULT_COLUMN_FAMILY, rowOptions);
    var messages = new ColumnFamilyDescriptor(Rows.MESSAGES_FAMILY, messageOptions);
    try (Options defaults = new Options()) {
      return RocksDB.listColumnFamilies(defaults, directory.toString()).size() > 2
          ? List.of(rows, messages, new ColumnFamilyDescriptor(Rows.FRAMES_FAMILY, frameOptions))
          : List.of(rows, messages);
    }
  }

  /** The Raft term and log index of an entry; 0 and -1 if there is none. */
  public record LastEntry(long term, long index) {}

  /**
   * Returns the last entry in a checkpoint, without changing its files.
   *
   * @throws StoreException if the checkpoint cannot be read
   */
  public LastEntry lastEntry(Path checkpoint) {
    try (Options readOnly = new Options(options, rowOptions);
        RocksDB db = RocksDB.openReadOnly(readOnly, checkpoint.toString())) {
      byte[] value = db.get(Rows.numbers(Rows.POSITION));
      Rows.Position position = value == null ? Rows.Position.START : Rows.Position.of(value);
      return new LastEntry(position.term(), position.logIndex());
    } catch (RocksDBException e) {
      throw Database.failure("read", checkpoint, e);
    }
  }

  /** Returns whether a store is in {@code directory}. */
  public boolean exists(Path directory) {
    return Files.exists(directory.resolve("CURRENT"));
  }

  /**
   * Creates a store at {@code directory} from a checkpoint ({@link RocksShardStore#checkpoint}).
   * Hard-links the immutable SST files, and copies the others. The directory appears complete and
   * durable, or not at all.
   *
   * @param directory the target directory, which must not exist and must be on the checkpoint's
   *     file system
   * @throws IOException if the store cannot be created; the partial copy remains in a sibling
   *     directory until the next call
   */
  public void restore(Path checkpoint, Path directory) throws IOException {
    Path parent = directory.toAbsolutePath().getParent();
    if (parent == null || Files.exists(directory)) {
      throw new IOException("cannot restore a store to " + directory + ": the directory is in use");
    }
    Files.createDirectories(parent);
    Path unfinished = parent.resolve(directory.getFileName() + ".restoring");
    clear(unfinished);
    Files.createDirectory(unfinished);
    for (Path file : files(checkpoint)) {
      String name = file.getFileName().toString();
      Path target = unfinished.resolve(name);
      if (isTable(file)) {
        Files.createLink(target, file);
      } else if (COPIED.matcher(name).matches()) {
        Files.copy(file, target);
      } else {
        continue; // digests that were sent along with the files
      }
      sync(target); // the checkpoint may have come over the network, unsynced
    }
    sync(unfinished);
    Files.move(unfinished, directory, StandardCopyOption.ATOMIC_MOVE);
    sync(parent);
  }

  /** Returns the immutable SST files of a store or checkpoint. */
  public List<Path> tables(Path directory) throws IOException {
    return files(directory).stream().filter(RocksStores::isTable).sorted().toList();
  }

  /** Returns whether a file of a store or checkpoint is an immutable SST file. */
  public static boolean isTable(Path file) {
    return file.getFileName().toString().endsWith(".sst");
  }

  /**
   * Reads a whole SST file and verifies its checksums. Does not fail if the file was deleted
   * meanwhile, because it is then no longer part of the store.
   *
   * @throws StoreException if it is corrupt or unreadable
   */
  public void verify(Path table) {
    try (Options tableOptions = new Options();
        SstFileReader reader = new SstFileReader(tableOptions)) {
      reader.open(table.toString());
      reader.verifyChecksum();
    } catch (RocksDBException e) {
      if (Files.exists(table)) {
        throw Database.failure("verify", table, e);
      }
    }
  }

  private static void clear(Path directory) throws IOException {
    if (Files.exists(directory)) {
      for (Path file : files(directory)) {
        Files.delete(file);
      }
      Files.delete(directory);
    }
  }

  private static List<Path> files(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    }
  }

  /** Fsyncs a file or a directory. */
  private static void sync(Path path) throws IOException {
    try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  @Override
  public void close() {
    List.<RocksObject>of(
            options,
            messageOptions,
            rowOptions,
            frameOptions,
            filter,
            writeRate,
            writeBuffers,
            writeBufferAccount,
            blockCache)
        .forEach(RocksObject::close);
  }
}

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
 * Opens the stores of a node's shards, creates stores from checkpoints, and holds what the stores
 * share: memory for reading and for writing. Close it after its stores. Any thread.
 *
 * <p>Options that decide safety: RocksDB's own write-ahead log is off, because the Raft log
 * replaces it (see {@link RocksShardStore}); files of all families are written together, so that
 * none is behind the position; checksums are verified on every read; paranoid checks refuse a
 * damaged file when a store is opened.
 */
public final class RocksStores implements AutoCloseable {
  /** Files of a checkpoint that must be copied, because the store changes or replaces them. */
  private static final Pattern COPIED = Pattern.compile("CURRENT|(MANIFEST|OPTIONS)-\\d+");

  private static final long MAX_FILE_BYTES = 64L << 20;
  private static final long MAX_BYTES_PER_SECOND = 1L << 40;

  /**
   * How many new files are merged at a time. New files overlap if messages arrive on many subjects.
   * With a higher number, the files below them are rewritten less often, but a read may have to
   * look into more files.
   */
  private static final int MERGED_FILES = 16;

  /** The same for the other rows. A new idempotency key is searched in each of these files. */
  private static final int MERGED_ROW_FILES = 4;

  /**
   * Threads that write and merge files, for all stores together: half of the processors, because
   * publishing needs the rest, but at least one to write while another one merges.
   */
  private static final int BACKGROUND_THREADS =
      Math.max(2, Math.min(Runtime.getRuntime().availableProcessors() / 2, 8));

  /** Share of the block cache for indexes and filters, needed more often than messages. */
  private static final double INDEX_SHARE = 0.25;

  private final Cache blockCache;
  private final Cache writeBufferAccount;
  private final WriteBufferManager writeBuffers;
  private final BloomFilter filter;
  private final RateLimiter writeRate;
  private final DBOptions options;
  private final ColumnFamilyOptions messageOptions;
  private final ColumnFamilyOptions rowOptions;
  private final StoreBudget budget;

  /** Creates what stores on a large disk share. */
  public RocksStores(StoreConfig config, int shards) {
    this(config, shards, Long.MAX_VALUE, Long.MAX_VALUE);
  }

  /**
   * Creates what stores on a small disk share.
   *
   * @param journalBytes most disk space for the journal of each store
   * @param mergeBytes disk space that one merge of files may need in addition to the files. Less
   *     than a gigabyte makes buffers and files smaller, and writing slower
   */
  public RocksStores(StoreConfig config, int shards, long journalBytes, long mergeBytes) {

    long bufferBytes =
        Math.min(
            config.writeBufferBytes(),
            Math.max(2 * StoreBudget.MIN_WRITE_BUFFER_BYTES, mergeBytes / 4));
    RocksDB.loadLibrary();
    long heapBytes = Runtime.getRuntime().maxMemory() / 8;
    budget =
        new StoreBudget(
            shards, heapBytes, bufferBytes, Math.min(journalBytes, Journal.DEFAULT_BYTES));
    blockCache = new LRUCache(config.blockCacheBytes(), -1, false, INDEX_SHARE);
    // Not charged to the block cache: under load, the memtables would evict every block.
    writeBufferAccount = new LRUCache(bufferBytes);
    writeBuffers = new WriteBufferManager(bufferBytes, writeBufferAccount);
    filter = new BloomFilter(10);
    // The files that a merge replaces stay until the next snapshot, up to a second later.
    writeRate = new RateLimiter(Math.min(mergeBytes, MAX_BYTES_PER_SECOND));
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
            // In small parts, so that the fsync of a log does not wait for a whole file.
            .setBytesPerSync(1 << 20)
            .setKeepLogFileNum(2)
            .setMaxLogFileSize(1 << 20)
            .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
            .setStatsDumpPeriodSec(0);
    long writeBufferBytes = budget.writeBufferBytes();
    // New files are merged with a level of twice their size.
    int mergedFiles = (int) Math.max(2, Math.min(mergeBytes / 3 / writeBufferBytes, MERGED_FILES));
    messageOptions =
        ColumnFamilyOptions.getColumnFamilyOptionsFromProps(inRows())
            .setWriteBufferSize(writeBufferBytes)
            .setArenaBlockSize(budget.blockBytes())
            .setMaxWriteBufferNumber(3)
            .setLevel0FileNumCompactionTrigger(mergedFiles)
            .setLevel0SlowdownWritesTrigger(2 * mergedFiles)
            .setLevel0StopWritesTrigger(3 * mergedFiles)
            // This level is rewritten each time that new files are merged into it, so it should not
            // be much larger than all of them together.
            .setMaxBytesForLevelBase(2L * mergedFiles * writeBufferBytes)
            // Further down, a file is merged with about ten of the next level.
            .setTargetFileSizeBase(Math.min(mergeBytes / 12, MAX_FILE_BYTES))
            .setMaxCompactionBytes(Math.min(mergeBytes, 25 * MAX_FILE_BYTES))
            // The same for all levels, so that a file that overlaps no other moves down unchanged.
            // RocksDB stores blocks uncompressed if compression does not make them smaller.
            .setCompressionType(CompressionType.LZ4_COMPRESSION)
            .setTableFormatConfig(
                new BlockBasedTableConfig()
                    .setBlockCache(blockCache)
                    .setBlockSize(16 * 1024)
                    // Not pinned for new files, although that is often advised: they would stay
                    // pinned when they move down, and finally fill the whole cache.
                    .setCacheIndexAndFilterBlocks(true)
                    // In small parts, of which a read needs one for each level. As one block, the
                    // filter of a large file would not fit into the cache, and each look-up of a
                    // new idempotency key would read all of it.
                    .setIndexType(IndexType.kTwoLevelIndexSearch)
                    .setPartitionFilters(true)
                    .setMetadataBlockSize(4 * 1024)
                    .setFilterPolicy(filter)
                    .setFormatVersion(5));
    rowOptions =
        new ColumnFamilyOptions(messageOptions)
            .setLevel0FileNumCompactionTrigger(MERGED_ROW_FILES)
            .setLevel0SlowdownWritesTrigger(2 * MERGED_FILES)
            .setLevel0StopWritesTrigger(3 * MERGED_FILES)
            .setMaxBytesForLevelBase(MERGED_ROW_FILES * writeBufferBytes)
            .setMemtableWholeKeyFiltering(true)
            .setMemtablePrefixBloomSizeRatio(0.01);
  }

  /**
   * Returns a setting that makes a write buffer remember where a subject's last row is, because a
   * new row mostly comes after it. RocksDB's API for Java has this setting only as text.
   */
  private static Properties inRows() {
    Properties hints = new Properties();
    hints.setProperty(
        "memtable_insert_with_hint_prefix_extractor",
        "rocksdb.FixedPrefix." + Rows.numbers(Rows.MESSAGE, 0).length);
    return hints;
  }

  /**
   * Loads RocksDB's native library from a file in {@code directory}, which each start replaces.
   * Without this call, each start puts the file into the temporary directory under a new name, and
   * a process that is killed leaves it there. The environment variable ROCKSDB_SHAREDLIB_DIR
   * overrides the directory.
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
              "RocksDB's native library cannot be loaded from %s: %s; the directory must be"
                  + " writable and its files executable: name another in the environment variable"
                  + " ROCKSDB_SHAREDLIB_DIR",
              where, e.getMessage()),
          e);
    }
  }

  /** Opens or creates a store; fails if it is damaged, or held by another process. */
  public RocksShardStore open(Path directory) {
    try {
      Files.createDirectories(directory);
      if (!exists(directory) && !tables(directory).isEmpty()) {
        // RocksDB would create an empty store here, and delete the tables.
        throw new StoreException(
            "cannot open the store in "
                + directory
                + ", it is damaged: there are tables, but no CURRENT",
            new IOException("no CURRENT"),
            true);
      }
      List<ColumnFamilyHandle> families = new ArrayList<>();
      RocksDB db =
          RocksDB.open(
              options,
              directory.toString(),
              List.of(
                  new ColumnFamilyDescriptor(RocksDB.DEFAULT_COLUMN_FAMILY, rowOptions),
                  new ColumnFamilyDescriptor(Rows.MESSAGES_FAMILY, messageOptions)),
              families);
      Database database = new Database(db, families, directory);
      try {
        return new RocksShardStore(database, budget);
      } catch (RuntimeException | Error e) {
        database.close(); // or the directory would stay locked by this process
        throw e;
      }
    } catch (RocksDBException e) {
      throw Database.failure("open", directory, e);
    } catch (IOException e) {
      throw new StoreException(
          "cannot create the store in " + directory + ": " + e.getMessage(), e);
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
   * Links table files, which never change, and copies the others. The directory appears complete
   * and durable, or not at all.
   *
   * @param directory must not exist, and must be on the checkpoint's file system
   * @throws IOException if it cannot be created; the unfinished part stays beside it under another
   *     name, and the next call removes it
   */
  public void restore(Path checkpoint, Path directory) throws IOException {
    Path parent = directory.toAbsolutePath().getParent();
    if (parent == null || Files.exists(directory)) {
      throw new IOException("a store cannot be restored to " + directory + ": it is in use");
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

  /** Returns the files of a store or checkpoint that have its content and never change. */
  public List<Path> tables(Path directory) throws IOException {
    return files(directory).stream().filter(RocksStores::isTable).sorted().toList();
  }

  private static boolean isTable(Path file) {
    return file.getFileName().toString().endsWith(".sst");
  }

  /**
   * Reads a whole table and compares its checksums. Does not fail if the table was deleted
   * meanwhile, because it is then no longer part of the store.
   *
   * @throws StoreException if it is not what was written, or cannot be read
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

  /** Makes a file's content, or a directory's entries, survive a power failure. */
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
            filter,
            writeRate,
            writeBuffers,
            writeBufferAccount,
            blockCache)
        .forEach(RocksObject::close);
  }
}

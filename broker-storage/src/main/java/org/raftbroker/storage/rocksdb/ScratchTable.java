package org.raftbroker.storage.rocksdb;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import org.rocksdb.CompressionType;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteOptions;

/**
 * A temporary sorted map on disk, for data that does not fit into the heap. Nothing is durable, and
 * the caller deletes the directory. Not thread-safe; blocks.
 */
public final class ScratchTable implements AutoCloseable {
  private static final long WRITE_BUFFER_BYTES = 16L << 20;
  private static final int MAX_OPEN_FILES = 64;

  private final Path directory;
  private final Options options;
  private final WriteOptions noWal;
  private final RocksDB db;

  /** Receives a value of the table. */
  public interface Visitor {
    void visit(byte[] key, byte[] value) throws IOException;
  }

  /** Creates an empty table in a directory that does not exist yet. */
  public ScratchTable(Path directory) throws IOException {
    RocksDB.loadLibrary();
    this.directory = directory;
    this.options =
        new Options()
            .setCreateIfMissing(true)
            .setErrorIfExists(true)
            .setAvoidFlushDuringShutdown(true)
            .setWriteBufferSize(WRITE_BUFFER_BYTES)
            .setMaxOpenFiles(MAX_OPEN_FILES)
            .setCompressionType(CompressionType.LZ4_COMPRESSION);
    try {
      this.db = RocksDB.open(options, directory.toString());
    } catch (RocksDBException e) {
      options.close();
      throw failure(e);
    }
    this.noWal = new WriteOptions().setDisableWAL(true);
  }

  public void put(byte[] key, byte[] value) throws IOException {
    try {
      db.put(noWal, key, value);
    } catch (RocksDBException e) {
      throw failure(e);
    }
  }

  /** Deletes the keys from {@code first} to {@code last}, inclusive. */
  public void delete(byte[] first, byte[] last) throws IOException {
    try {
      if (Arrays.equals(first, last)) {
        db.delete(noWal, first);
      } else {
        db.deleteRange(noWal, first, Arrays.copyOf(last, last.length + 1));
      }
    } catch (RocksDBException e) {
      throw failure(e);
    }
  }

  /** Visits all entries in the unsigned order of their keys. */
  public void forEach(Visitor visitor) throws IOException {
    try (RocksIterator iterator = db.newIterator()) {
      for (iterator.seekToFirst(); iterator.isValid(); iterator.next()) {
        visitor.visit(iterator.key(), iterator.value());
      }
      iterator.status();
    } catch (RocksDBException e) {
      throw failure(e);
    }
  }

  private IOException failure(RocksDBException e) {
    return new IOException(
        "cannot use the temporary files in " + directory + ": " + e.getMessage(), e);
  }

  @Override
  public void close() {
    db.close();
    noWal.close();
    options.close();
  }
}

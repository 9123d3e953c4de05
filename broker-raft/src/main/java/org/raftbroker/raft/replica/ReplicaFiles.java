package org.raftbroker.raft.replica;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A replica's log and store directories, which are installed and removed together. Only one thread
 * at a time may change them, and only while the replica is stopped.
 */
public final class ReplicaFiles {
  private final DataDirectory data;
  private final int shard;
  private final Path logDirectory;
  private final Path storeDirectory;
  private final Quarantine quarantine;

  public ReplicaFiles(DataDirectory data, int shard, Path logDirectory) {
    this.data = data;
    this.shard = shard;
    this.logDirectory = logDirectory;
    this.storeDirectory = data.store(shard).root();
    this.quarantine = data.quarantine(shard);
  }

  /** Returns whether the log or the store exists. */
  public boolean exist() {
    return Files.exists(logDirectory) || Files.exists(storeDirectory);
  }

  /** Replaces any existing data with the staged replica. Safe to retry after a crash. */
  public void takeStaged() throws IOException {
    quarantine.lift();
    DurableFiles.deleteTree(logDirectory);
    DurableFiles.deleteTree(storeDirectory);
    if (Files.exists(storeDirectory.resolveSibling("."))) {
      DurableFiles.sync(storeDirectory.resolveSibling("."));
    }
    Files.createDirectories(data.raft());
    Files.move(data.staged(shard), logDirectory, StandardCopyOption.ATOMIC_MOVE);
    DurableFiles.sync(data.raft());
    DurableFiles.sync(data.staging());
  }

  /** Moves the files to {@code kept}, or deletes them if {@code kept} is null. */
  public void setAside(@Nullable Path kept) throws IOException {
    Path where = kept == null ? quarantine.trash() : kept;
    DurableFiles.deleteTree(where);
    Files.createDirectories(where);
    for (Path directory : List.of(logDirectory, storeDirectory)) {
      if (Files.exists(directory)) {
        Files.move(
            directory, where.resolve(directory.getFileName()), StandardCopyOption.ATOMIC_MOVE);
      }
    }
    if (Files.exists(data.raft())) {
      DurableFiles.sync(data.raft());
    }
    if (kept == null) {
      DurableFiles.deleteTree(where);
    }
  }

  /** Returns the size of the log directory, including complete and partial snapshots. */
  public long logBytes() {
    return sizeOf(logDirectory.toFile());
  }

  /**
   * Returns the total size of a file tree. Unlike {@link Files#walk}, tolerates files that are
   * moved or deleted concurrently.
   */
  private static long sizeOf(File file) {
    File[] children = file.listFiles();
    return children == null
        ? file.length()
        : Stream.of(children).mapToLong(ReplicaFiles::sizeOf).sum();
  }
}

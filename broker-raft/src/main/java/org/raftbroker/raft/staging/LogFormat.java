package org.raftbroker.raft.staging;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/**
 * Offline access to a replica's log directory, whose layout the Raft implementation defines. The
 * methods block on disk I/O.
 */
public interface LogFormat {
  /** Receives replayed entries in log order. */
  interface EntryConsumer {
    void accept(EncodedEntry entry) throws IOException;
  }

  /** Returns the name of a shard's log directory. */
  String directoryName(String cluster, int shard);

  /** Creates and fsyncs a log directory that contains a snapshot of the store and no entries. */
  void writeSnapshot(Path directory, RocksShardStore store) throws IOException;

  /** Returns the index of the latest snapshot, or -1 if there is none. */
  long snapshotIndex(Path directory) throws IOException;

  /** Returns the store checkpoint of the latest snapshot; throws if there is none. */
  Path latestSnapshot(Path directory) throws IOException;

  /**
   * Describes a replica's last entry and voters. The replica may be running.
   *
   * @param firstVoters the voters to report if the directory records no membership
   */
  DiskReport.Replica.Builder inspect(Path directory, int shard, List<String> firstVoters)
      throws IOException;

  /**
   * Replays all broker entries from {@code firstIndex} on, whether or not they are committed.
   *
   * @throws IOException if an entry is missing or corrupt
   */
  void replay(Path directory, int shard, long firstIndex, EntryConsumer consumer)
      throws IOException;
}

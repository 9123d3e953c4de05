package org.raftbroker.raft.backup;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Serves checkpoints of this node's replicas, and the subsequent log entries, to backup clients.
 * The public API is defined in {@code admin.proto}. Thread-safe and non-blocking. Errors are {@link
 * org.raftbroker.message.BrokerException}s, either thrown or returned in the future.
 */
public interface BackupSource {
  /**
   * Takes a checkpoint that includes everything that was acknowledged before the call.
   *
   * @param shards the backup's shard count, or 0 if the backup client does not support splits
   */
  CompletableFuture<Checkpoint> checkpoint(int shard, int shards);

  /** Reads the next chunk of a checkpoint file. Returns an empty chunk at the end of the file. */
  CompletableFuture<ByteString> read(String checkpointId, String file, long offset);

  CompletableFuture<Void> delete(String checkpointId);

  /**
   * Reads the committed entries after an index, up to the first split that the caller has not seen.
   *
   * @param shards the shard count known to the caller, which must reflect all earlier splits in
   *     this shard's log
   */
  CompletableFuture<LogPage> log(String clusterId, int shard, int shards, long afterIndex);

  /** A point-in-time copy of a store at a log index. */
  record Checkpoint(
      String id,
      String clusterId,
      long index,
      long timeMillis,
      List<File> files,
      int firstShards) {}

  /** A checkpoint file. Files with the same tag have the same content. */
  record File(String name, String tag, long bytes) {}

  /**
   * A page of log entries ending at {@code lastIndex}. Contains only entries that change the store.
   *
   * @param completeUntilMillis the time up to which all acknowledged changes are included; 0 if
   *     more entries are available
   * @param newShard the child shard created by the last entry, or 0 if that entry is not a split
   */
  record LogPage(
      List<EncodedEntry> entries, long lastIndex, long completeUntilMillis, int newShard) {}

  /** An entry encoded by {@link org.raftbroker.raft.command.CommandCodec}. */
  record EncodedEntry(long term, long index, ByteString content) {}
}

package org.raftbroker.raft;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * What a backup copies from this node's replicas: checkpoints, and the log after them. {@code
 * admin.proto} has the contract. Any thread; nothing blocks. Refusals are {@link
 * org.raftbroker.message.BrokerException}s, thrown or in the future.
 */
public interface BackupSource {
  /**
   * Takes a checkpoint with everything that was acknowledged before the call.
   *
   * @param shards how many the backup has; 0 if its program does not know of splits
   */
  CompletableFuture<Checkpoint> checkpoint(int shard, int shards);

  /** Reads the next bytes of a checkpoint's file; none at its end. */
  CompletableFuture<ByteString> read(String checkpointId, String file, long offset);

  CompletableFuture<Void> delete(String checkpointId);

  /**
   * Reads the committed entries after an index, up to the first split that the caller lacks.
   *
   * @param shards enough to include what the earlier entries of this shard have split off
   */
  CompletableFuture<LogPage> log(String clusterId, int shard, int shards, long afterIndex);

  /** A copy of a store up to a log index, taken at a time. */
  record Checkpoint(
      String id,
      String clusterId,
      long index,
      long timeMillis,
      List<File> files,
      int firstShards) {}

  /** A file of a checkpoint. Files with the same tag have the same content. */
  record File(String name, String tag, long bytes) {}

  /**
   * The entries up to {@code lastIndex} that change the store.
   *
   * @param completeUntilMillis nothing that was acknowledged until then is missing; 0 if more
   *     entries are waiting
   * @param newShard the shard that the last entry has split off; 0 if none
   */
  record LogPage(
      List<EncodedEntry> entries, long lastIndex, long completeUntilMillis, int newShard) {}

  /** An entry as {@link org.raftbroker.raft.command.CommandCodec} encodes it. */
  record EncodedEntry(long term, long index, ByteString content) {}
}

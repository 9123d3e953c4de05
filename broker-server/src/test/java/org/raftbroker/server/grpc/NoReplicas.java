package org.raftbroker.server.grpc;

import com.google.protobuf.ByteString;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.backup.BackupSource;

/** A stub backup source without replicas. {@code BackupTest} uses real replicas. */
final class NoReplicas implements BackupSource {
  @Override
  public CompletableFuture<Checkpoint> checkpoint(int shard, int shards) {
    throw new BrokerException(Reason.REPLICA_UNAVAILABLE, "no replica");
  }

  @Override
  public CompletableFuture<ByteString> read(String checkpointId, String file, long offset) {
    throw new BrokerException(Reason.CHECKPOINT_NOT_FOUND, "no checkpoint");
  }

  @Override
  public CompletableFuture<Void> delete(String checkpointId) {
    return CompletableFuture.completedFuture(null);
  }

  @Override
  public CompletableFuture<LogPage> log(String clusterId, int shard, int shards, long afterIndex) {
    throw new BrokerException(Reason.REPLICA_UNAVAILABLE, "no replica");
  }
}

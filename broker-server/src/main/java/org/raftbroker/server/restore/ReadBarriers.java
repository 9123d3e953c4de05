package org.raftbroker.server.restore;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.archive.Waiter;

/** Brings several of a node's replicas up to date at once. */
final class ReadBarriers {
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  private ReadBarriers() {}

  /** Returns the shards that have applied everything that was committed before the call. Blocks. */
  static List<ReplicatedShard> await(List<ReplicatedShard> shards, Waiter waiter)
      throws InterruptedException {
    Set<ReplicatedShard> passed = ConcurrentHashMap.newKeySet();
    try {
      waiter.await(
          CompletableFuture.allOf(
              shards.stream()
                  .map(shard -> shard.reads().readBarrier().thenRun(() -> passed.add(shard)))
                  .toArray(CompletableFuture[]::new)),
          TIMEOUT);
      return shards;
    } catch (ExecutionException | TimeoutException withoutQuorum) {
      return shards.stream().filter(passed::contains).toList();
    }
  }
}

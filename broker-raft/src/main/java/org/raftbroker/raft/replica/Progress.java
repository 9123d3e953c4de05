package org.raftbroker.raft.replica;

import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Tracks a replica's applied index, and lets callers wait for an entry to be applied. Thread-safe.
 */
public final class Progress {
  private final Executor responses;

  // Written by the apply thread. Decreases when the replica is rebuilt from scratch.
  private volatile long appliedIndex = -1;

  // Guarded by "this".
  private final SortedMap<Long, CompletableFuture<Void>> waiting = new TreeMap<>();

  /**
   * Creates a tracker for a replica that has applied no entries.
   *
   * @param responses the executor that completes the futures of waiting callers
   */
  public Progress(Executor responses) {
    this.responses = responses;
  }

  /** Records the applied index. Called on the apply thread. */
  public void reached(long index) {
    appliedIndex = index;
    List<CompletableFuture<Void>> done;
    synchronized (this) {
      SortedMap<Long, CompletableFuture<Void>> upToIndex = waiting.headMap(index + 1);
      if (upToIndex.isEmpty()) {
        return;
      }
      done = List.copyOf(upToIndex.values());
      upToIndex.clear();
    }
    responses.execute(() -> done.forEach(one -> one.complete(null)));
  }

  /** Returns a future that completes once the given entry has been applied. */
  public CompletableFuture<Void> await(long index) {
    synchronized (this) {
      return appliedIndex >= index
          ? CompletableFuture.completedFuture(null)
          : waiting.computeIfAbsent(index, entry -> new CompletableFuture<>());
    }
  }
}

package org.raftbroker.raft.ratis;

import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Tracks a replica's applied index, and lets callers wait for an entry to be applied. Thread-safe.
 */
final class Progress {
  private final Executor answers;

  // Written by the apply thread. Decreases when the replica is rebuilt from scratch.
  private volatile long appliedIndex = -1;

  // Guarded by "this".
  private final SortedMap<Long, CompletableFuture<Void>> waiting = new TreeMap<>();

  /**
   * @param answers completes the futures of waiting callers
   */
  Progress(Executor answers) {
    this.answers = answers;
  }

  void reached(long index) {
    appliedIndex = index;
    List<CompletableFuture<Void>> done;
    synchronized (this) {
      SortedMap<Long, CompletableFuture<Void>> upToIt = waiting.headMap(index + 1);
      if (upToIt.isEmpty()) {
        return;
      }
      done = List.copyOf(upToIt.values());
      upToIt.clear();
    }
    answers.execute(() -> done.forEach(one -> one.complete(null)));
  }

  CompletableFuture<Void> await(long index) {
    synchronized (this) {
      return appliedIndex >= index
          ? CompletableFuture.completedFuture(null)
          : waiting.computeIfAbsent(index, entry -> new CompletableFuture<>());
    }
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * Collects the settlement results for one request as they arrive. Confined to the dispatcher's
 * thread.
 */
final class SettleResults {
  /** Completes when all results are known. */
  final CompletableFuture<List<SettleStatus>> all = new CompletableFuture<>();

  private final SettleStatus[] results;
  private int unknown;

  SettleResults(int count) {
    results = new SettleStatus[count];
    unknown = count;
  }

  void set(int position, SettleStatus result) {
    results[position] = result;
    if (--unknown == 0) {
      all.complete(Arrays.asList(results));
    }
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * The results of the settlements of one request, which become known one by one. Only touched on the
 * dispatcher's thread.
 */
final class Verdicts {
  /** Completes when all are known. */
  final CompletableFuture<List<SettleStatus>> all = new CompletableFuture<>();

  private final SettleStatus[] verdicts;
  private int unknown;

  Verdicts(int count) {
    verdicts = new SettleStatus[count];
    unknown = count;
  }

  void set(int position, SettleStatus verdict) {
    verdicts[position] = verdict;
    if (--unknown == 0) {
      all.complete(Arrays.asList(verdicts));
    }
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.peer.Verdict;

/**
 * The results of the settlements of one request, which become known one by one. Only touched on the
 * dispatcher's thread.
 */
final class Verdicts {
  /** Completes when all are known. */
  final CompletableFuture<List<Verdict>> all = new CompletableFuture<>();

  private final Verdict[] verdicts;
  private int unknown;

  Verdicts(int count) {
    verdicts = new Verdict[count];
    unknown = count;
  }

  void set(int position, Verdict verdict) {
    verdicts[position] = verdict;
    if (--unknown == 0) {
      all.complete(Arrays.asList(verdicts));
    }
  }
}

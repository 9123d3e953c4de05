package org.raftbroker.systemtests.comparison;

import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** Matches published jobs with their handler calls, by a number in the body. Thread-safe. */
final class WorkQueue {
  private static final String PREFIX = WorkloadRun.SUBJECTS + "jobs.";

  private final AtomicLong lastNumber = new AtomicLong();
  private final Map<Long, CompletableFuture<Boolean>> pending = new ConcurrentHashMap<>();

  WorkQueue(Servers servers) throws Exception {
    servers.startWorkers(PREFIX + ">", this::handle);
  }

  /** Returns a publisher whose results complete when a handler receives the job. */
  Servers.Publishing through(Servers.Publishing publisher) {
    return (subject, body, key) -> {
      long number = lastNumber.incrementAndGet();
      CompletableFuture<Boolean> handled = new CompletableFuture<>();
      pending.put(number, handled);
      ByteBuffer.wrap(body).putLong(number);
      var _ =
          publisher
              .publish(PREFIX + subject.substring(WorkloadRun.SUBJECTS.length()), body, key)
              .whenComplete((response, failure) -> {
                if (failure != null) {
                  handled.completeExceptionally(failure);
                }
              });
      return handled;
    };
  }

  private void handle(ByteBuffer body) {
    CompletableFuture<Boolean> handled = pending.remove(body.getLong());
    if (handled != null) { // otherwise this is a redelivery
      handled.complete(true);
    }
  }
}

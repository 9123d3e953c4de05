package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The archiver thread's clock and its means of waiting for the log. The simulator provides its own
 * implementation.
 */
public interface Waiter {
  Waiter SYSTEM =
      new Waiter() {
        @Override
        public long nanoTime() {
          return System.nanoTime();
        }

        @Override
        public void await(CompletableFuture<?> result, Duration timeout)
            throws InterruptedException, ExecutionException, TimeoutException {
          result.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        }
      };

  long nanoTime();

  void await(CompletableFuture<?> result, Duration timeout)
      throws InterruptedException, ExecutionException, TimeoutException;
}

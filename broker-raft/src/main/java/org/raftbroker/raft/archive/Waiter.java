package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Provides the archiver thread with a clock and with blocking waits for log operations. The
 * simulator supplies its own implementation.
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

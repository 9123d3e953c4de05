package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * Counts the publish failures that the application has not read, in constant memory. Thread-safe.
 */
final class UnreadFailures {
  private @Nullable Tally tally;

  private static final class Tally {
    final Throwable first;
    long count;
    boolean isInDoubt;

    Tally(Throwable first) {
      this.first = first;
    }
  }

  /** Throws if there are unread failures since the previous report. */
  synchronized void report() {
    Tally unread = tally;
    tally = null;
    if (unread != null && unread.count > 0) {
      BrokerClientException failure =
          BrokerClientException.withPrefix(
              unread.count + " of the publisher's messages failed; first error: ", unread.first);
      throw unread.isInDoubt ? failure.inDoubt() : failure;
    }
  }

  /** The future of a message ID. Getting its result or adding a dependent stage reads it. */
  final class Receipt extends CompletableFuture<Long> {
    // Guarded by the enclosing instance.
    private boolean isRead;
    private @Nullable Tally countedIn;

    @Override
    public boolean completeExceptionally(Throwable failure) {
      synchronized (UnreadFailures.this) {
        if (!isRead && !isDone() && countedIn == null) {
          if (tally == null || tally.count == 0) {
            tally = new Tally(failure);
          }
          tally.count++;
          tally.isInDoubt |=
              failure instanceof BrokerClientException e && e.isOutage() && !e.neverSent();
          countedIn = tally;
        }
      }
      return super.completeExceptionally(failure);
    }

    private void read() {
      synchronized (UnreadFailures.this) {
        if (countedIn != null && !isRead) {
          countedIn.count--;
        }
        isRead = true;
      }
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
      read();
      return super.newIncompleteFuture();
    }

    @Override
    public Long join() {
      read();
      return super.join();
    }

    @Override
    public Long get() throws InterruptedException, ExecutionException {
      read();
      return super.get();
    }

    @Override
    public Long get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
      read();
      return super.get(timeout, unit);
    }

    @Override
    public Long getNow(Long absent) {
      return isDone() ? join() : absent;
    }
  }
}

package org.raftbroker.raft.read;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.FairLimiter;

/**
 * Runs a replica's reads on the disk threads, a few at a time, with tenants taking turns. A read of
 * a store that has stopped fails with {@link Reason#REPLICA_UNAVAILABLE}. Thread-safe; never
 * blocks.
 */
final class DiskReads {
  /** Maximum number of concurrent disk reads, which is enough to keep the disk threads busy. */
  private static final int CONCURRENT_READS = 4;

  /**
   * Maximum number of queued reads. Exceeds the number of concurrent calls that a node allows with
   * the default heap size.
   */
  private static final int MAX_WAITING_READS = 65_536;

  private final FairLimiter limiter;
  private final Supplier<Tenants> tenants;

  DiskReads(Executor threads, Supplier<Tenants> tenants) {
    this.limiter = new FairLimiter(threads, CONCURRENT_READS, MAX_WAITING_READS);
    this.tenants = tenants;
  }

  <T extends @Nullable Object> CompletableFuture<T> read(Subject subject, Supplier<T> read) {
    return compose(subject, () -> CompletableFuture.completedFuture(read.get()));
  }

  /** Runs a read that may continue in the archive. */
  <T extends @Nullable Object> CompletableFuture<T> compose(
      Subject subject, Supplier<CompletableFuture<T>> read) {
    return inLane(tenants.get().nameOf(subject), read);
  }

  /**
   * Reads a page of subjects. That takes far longer than a fetch, so listings are queued
   * separately.
   */
  <T> CompletableFuture<T> list(String prefix, Supplier<T> read) {
    return inLane(
        "list " + tenants.get().nameOf(Subject.accepted(prefix)),
        () -> CompletableFuture.completedFuture(read.get()));
  }

  private <T extends @Nullable Object> CompletableFuture<T> inLane(
      String lane, Supplier<CompletableFuture<T>> read) {
    return limiter.start(
        lane,
        () -> {
          try {
            return read.get();
          } catch (StoreException e) {
            throw stopped(e);
          }
        });
  }

  static BrokerException stopped(StoreException e) {
    return new BrokerException(
        Reason.REPLICA_UNAVAILABLE, String.valueOf(e.getMessage()) + "; retry on another node");
  }
}

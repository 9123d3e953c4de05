package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.AsyncResultSet;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.servererrors.InvalidQueryException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveException;

/**
 * Removes messages permanently, with one tombstone per partition. Reads begin after the removed
 * IDs, so they never scan the tombstone. The parts of large frames are removed first, and the index
 * row last, because the other rows could not be found without it. A removal can therefore be
 * interrupted and retried at any point.
 *
 * <p>Index rows can be lost, so a removal visits consecutive buckets, and uses the index only to
 * cross long gaps.
 */
record Removals(Requests requests, Reads reads) {
  /**
   * Maximum number of buckets removed per call, so that removals do not starve the archiver's other
   * work.
   */
  private static final int MAX_BUCKETS = 16;

  private static final String REMOVAL = "a message deletion";

  CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis) {
    long first = Buckets.bucket(fromId);
    long last = Buckets.bucket(toId);
    long endOfEpoch = Buckets.firstBucket(Buckets.epoch(first) + 1) - 1;
    long end = Math.min(Math.min(last, endOfEpoch), first + MAX_BUCKETS - 1);
    // Drop the index rows when the subject's last message is removed. Messages published to this
    // bucket later can still be found, because it becomes the subject's first bucket, which needs
    // no index row.
    boolean dropsIndex = isLast && end == last && requests.omitsFirstBuckets();
    return reads
        .nextBuckets(subject, first, end, MAX_BUCKETS)
        .thenCompose(indexed ->
            new Removal(requests, subject, toId, writtenByMillis * 1000 + 999, indexed, dropsIndex)
                .remove(first, end))
        .thenCompose(done ->
            end == last
                ? CompletableFuture.completedFuture(toId)
                : skipGap(subject, end + 1, last).thenApply(next -> Buckets.firstId(next) - 1));
  }

  /**
   * Returns the bucket at which the next call starts. The first bucket after a gap may be
   * unindexed.
   */
  private CompletableFuture<Long> skipGap(Subject subject, long from, long last) {
    return requests
        .send(REMOVAL, Cql.SELECT_PARTS, subject.name(), from, Buckets.lastId(from))
        .thenCompose(rows ->
            rows.one() != null
                ? CompletableFuture.completedFuture(List.of(from))
                : reads.nextBuckets(subject, from, last, 1))
        .thenApply(
            next -> Math.max(from, next.isEmpty() ? last - MAX_BUCKETS + 1 : next.get(0) - 1));
  }

  /**
   * @param micros the deletion timestamp, which must not precede any row's timestamp; see {@link
   *     Writes}
   * @param indexed the buckets that have an index row
   * @param dropsIndex whether all of the subject's index rows can be deleted
   */
  private record Removal(
      Requests requests,
      Subject subject,
      long toId,
      long micros,
      List<Long> indexed,
      boolean dropsIndex) {
    CompletableFuture<Void> remove(long first, long last) {
      CompletableFuture<Void> removed = removeBucket(first, true);
      for (long next = first + 1; next <= last; next++) {
        long bucket = next;
        removed = removed.thenCompose(done -> removeBucket(bucket, indexed.contains(bucket)));
      }
      return removed;
    }

    /**
     * Removes a bucket. If the bucket is expected to have rows, a tombstone is written even if it
     * appears empty, because a delayed write may still arrive.
     */
    private CompletableFuture<Void> removeBucket(long bucket, boolean isExpected) {
      return requests
          .send(REMOVAL, Cql.SELECT_PARTS, subject.name(), bucket, toId)
          .thenCompose(rows ->
              isExpected || rows.remaining() > 0
                  ? removeParts(rows).thenCompose(removed -> removeRows(bucket))
                  : CompletableFuture.completedFuture(null));
    }

    private CompletableFuture<Void> removeParts(AsyncResultSet rows) {
      List<Long> large = new ArrayList<>();
      for (Row row : rows.currentPage()) {
        if (!row.isNull(1)) {
          large.add(row.getLong(0));
        }
      }
      CompletableFuture<Void> removed =
          requests.sendAll(
              REMOVAL,
              large,
              (connected, id) -> connected.bind(Cql.DELETE_PARTS, micros, subject.name(), id));
      return rows.hasMorePages()
          ? removed.thenCompose(
              page -> rows.fetchNextPage().toCompletableFuture().thenCompose(this::removeParts))
          : removed;
    }

    private CompletableFuture<Void> removeRows(long bucket) {
      boolean isComplete = toId >= Buckets.lastId(bucket);
      CompletableFuture<Void> removed =
          isComplete
              ? send(Cql.DELETE_BUCKET, micros, subject.name(), bucket)
              : send(Cql.DELETE_MESSAGES, micros, subject.name(), bucket, toId);
      if (!indexed.contains(bucket) || !(isComplete || dropsIndex)) {
        return removed;
      }
      String name = subject.name();
      long epoch = Buckets.epoch(bucket);
      if (dropsIndex && bucket == Buckets.bucket(toId)) {
        removed =
            removed.thenCompose(done ->
                removeIndex(
                    at -> send(Cql.DELETE_EPOCHS, at, name, epoch),
                    () -> requests.send(REMOVAL, Cql.SELECT_EPOCH, name, 0L, epoch)));
      }
      return removed.thenCompose(done ->
          removeIndex(
              at -> send(Cql.DELETE_INDEX, at, name, epoch, bucket),
              () -> requests.send(REMOVAL, Cql.SELECT_BUCKETS, name, epoch, bucket, bucket, 1)));
    }

    /**
     * Deletes index rows. Rows from before feature level 4 have future timestamps, and need a
     * second deletion. If a Cassandra guardrail rejects its timestamp, the rows stay, which is
     * harmless, because an indexed bucket may be empty.
     */
    private CompletableFuture<Void> removeIndex(
        LongFunction<CompletableFuture<Void>> deleteAt,
        Supplier<CompletableFuture<AsyncResultSet>> select) {
      return deleteAt
          .apply(micros)
          .thenCompose(done -> select.get())
          .thenCompose(rows ->
              rows.one() == null
                  ? CompletableFuture.completedFuture(null)
                  : deleteAt
                      .apply(Lifetime.NEVER_MICROS)
                      .exceptionallyCompose(Removal::ignoreRejection));
    }

    private static CompletableFuture<Void> ignoreRejection(Throwable failure) {
      return failure.getCause() instanceof ArchiveException e
              && e.getCause() instanceof InvalidQueryException
          ? CompletableFuture.completedFuture(null)
          : CompletableFuture.failedFuture(failure);
    }

    private CompletableFuture<Void> send(Cql statement, Object... values) {
      return requests.send(REMOVAL, statement, values).thenAccept(rows -> {});
    }
  }
}

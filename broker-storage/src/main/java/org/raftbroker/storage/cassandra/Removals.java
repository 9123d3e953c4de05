package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.AsyncResultSet;
import com.datastax.oss.driver.api.core.cql.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.Subject;

/**
 * Removes messages permanently, with one tombstone per partition. Reads begin after the removed
 * IDs, so they never meet it. The parts of large frames are removed first, and the index row last,
 * because the others could not be found without it. So a removal may stop anywhere and start again.
 */
record Removals(Requests requests, Reads reads) {
  /** Most buckets that one call removes, because the archiver has other work, too. */
  private static final int MAX_BUCKETS = 64;

  CompletableFuture<Long> remove(Subject subject, long fromId, long toId, long publishedByMillis) {

    return reads
        .nextBuckets(subject, Buckets.bucket(fromId), Buckets.bucket(toId), MAX_BUCKETS)
        .thenCompose(
            buckets -> {
              if (buckets.isEmpty()) {
                return CompletableFuture.completedFuture(toId);
              }
              long micros = publishedByMillis * 1000 + 999;
              long last = buckets.get(buckets.size() - 1);
              return new Removal(requests, subject, toId, micros)
                  .removeAll(buckets, 0)
                  .thenApply(removed -> Math.min(toId, Buckets.lastId(last)));
            });
  }

  /**
   * @param micros timestamp of the deletions; not before that of any row, see {@link Writes}
   */
  private record Removal(Requests requests, Subject subject, long toId, long micros) {
    CompletableFuture<Void> removeAll(List<Long> buckets, int from) {
      if (from == buckets.size()) {
        return CompletableFuture.completedFuture(null);
      }
      return remove(buckets.get(from)).thenCompose(removed -> removeAll(buckets, from + 1));
    }

    private CompletableFuture<Void> remove(long bucket) {
      return requests
          .send(what(), Cql.SELECT_PARTS, subject.name(), bucket, toId)
          .thenCompose(this::removeParts)
          .thenCompose(removed -> removeRows(bucket));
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
              what(),
              large,
              (connected, id) -> connected.bind(Cql.DELETE_PARTS, micros, subject.name(), id));
      return rows.hasMorePages()
          ? removed.thenCompose(
              page -> rows.fetchNextPage().toCompletableFuture().thenCompose(this::removeParts))
          : removed;
    }

    private CompletableFuture<Void> removeRows(long bucket) {
      String name = subject.name();
      if (toId < Buckets.lastId(bucket)) {
        return requests
            .send(what(), Cql.DELETE_MESSAGES, micros, name, bucket, toId)
            .thenAccept(rows -> {});
      }
      // Of equal timestamps the deletion wins, and no index row has a later one.
      long last = Lifetime.NEVER_MICROS;
      return requests
          .send(what(), Cql.DELETE_BUCKET, micros, name, bucket)
          .thenCompose(
              rows ->
                  requests.send(
                      what(), Cql.DELETE_INDEX, last, name, Buckets.epoch(bucket), bucket))
          .thenAccept(rows -> {});
    }

    private String what() {
      return "a removal from \"" + subject + "\"";
    }
  }
}

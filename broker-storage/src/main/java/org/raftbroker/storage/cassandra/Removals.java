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

  private static final String REMOVAL = "a removal of messages";

  CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis) {
    long first = Buckets.bucket(fromId);
    return reads
        .nextBuckets(subject, first, Buckets.bucket(toId), MAX_BUCKETS)
        .thenCompose(
            indexed -> {
              long upToId =
                  indexed.isEmpty()
                      ? toId
                      : Math.min(toId, Buckets.lastId(indexed.get(indexed.size() - 1)));
              // Later messages in the last bucket will not need the index, because it is then the
              // first.
              boolean dropsIndex = isLast && upToId == toId && requests.omitsFirstBuckets();
              Removal removal =
                  new Removal(
                      requests, subject, toId, writtenByMillis * 1000 + 999, indexed, dropsIndex);
              CompletableFuture<Void> removed = removal.remove(first);
              for (long bucket : indexed) {
                removed =
                    bucket == first ? removed : removed.thenCompose(done -> removal.remove(bucket));
              }
              return removed.thenApply(done -> upToId);
            });
  }

  /**
   * @param micros timestamp of the deletions; not before that of any row, see {@link Writes}
   * @param indexed the buckets that have an index row
   * @param dropsIndex whether no index row of the subject is needed afterwards
   */
  private record Removal(
      Requests requests,
      Subject subject,
      long toId,
      long micros,
      List<Long> indexed,
      boolean dropsIndex) {
    CompletableFuture<Void> remove(long bucket) {
      return requests
          .send(REMOVAL, Cql.SELECT_PARTS, subject.name(), bucket, toId)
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
              REMOVAL,
              large,
              (connected, id) -> connected.bind(Cql.DELETE_PARTS, micros, subject.name(), id));
      return rows.hasMorePages()
          ? removed.thenCompose(
              page -> rows.fetchNextPage().toCompletableFuture().thenCompose(this::removeParts))
          : removed;
    }

    private CompletableFuture<Void> removeRows(long bucket) {
      boolean isWhole = toId >= Buckets.lastId(bucket);
      CompletableFuture<Void> removed =
          isWhole
              ? send(Cql.DELETE_BUCKET, micros, subject.name(), bucket)
              : send(Cql.DELETE_MESSAGES, micros, subject.name(), bucket, toId);
      if (!indexed.contains(bucket) || !(isWhole || dropsIndex)) {
        return removed;
      }
      // Of equal timestamps the deletion wins, and no index row has a later one.
      long last = Lifetime.NEVER_MICROS;
      long epoch = Buckets.epoch(bucket);
      if (dropsIndex && bucket == Buckets.bucket(toId)) {
        removed = removed.thenCompose(done -> send(Cql.DELETE_EPOCHS, last, subject.name(), epoch));
      }
      return removed.thenCompose(
          done -> send(Cql.DELETE_INDEX, last, subject.name(), epoch, bucket));
    }

    private CompletableFuture<Void> send(Cql statement, Object... values) {
      return requests.send(REMOVAL, statement, values).thenAccept(rows -> {});
    }
  }
}

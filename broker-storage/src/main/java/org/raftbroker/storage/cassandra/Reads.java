package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.AsyncResultSet;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.data.ByteUtils;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.DamagedMessageException;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.RangeSize;

/** Reads messages by ID, by range, and by the time at which they were published. */
record Reads(CassandraConfig config, Requests requests, FrameSizes sizes) {
  /** Maximum number of buckets that one query of the index returns. */
  private static final int INDEX_ROWS = 64;

  /** Maximum number of buckets that one range read queries at the same time. */
  private static final int CONCURRENT_BUCKETS = 16;

  private static final String READ = "a message read";

  CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    return requests
        .send(READ, Cql.SELECT_MESSAGE, subject.name(), Buckets.bucket(id), id)
        .thenCompose(rows -> {
          Row row = rows.one();
          return row == null
              ? CompletableFuture.completedFuture(null)
              : message(subject, row).thenApply(message -> message);
        });
  }

  CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return read(subject, fromId, toId, maxBytes, size, false);
  }

  CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return read(subject, fromId, toId, maxBytes, size, true);
  }

  /** Reads a few adjacent buckets concurrently, if the caller wants about all that they contain. */
  private CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size, boolean isVerifying) {
    long lastBucket = Buckets.bucket(toId);
    boolean isConcurrent =
        size.maxBytes() <= 2L * maxBytes
            && lastBucket - Buckets.bucket(fromId) < CONCURRENT_BUCKETS;
    long firstToId = isConcurrent ? Math.min(toId, Buckets.lastId(Buckets.bucket(fromId))) : toId;
    CompletableFuture<MessageRange> first =
        new Run(subject, fromId, firstToId, maxBytes, size, isVerifying).next();
    if (firstToId == toId) {
      return first;
    }
    CompletableFuture<MessageRange> rest =
        read(subject, firstToId + 1, toId, maxBytes, size, isVerifying);
    return first.thenCompose(head ->
        head.knownHead() < firstToId
            ? first
            : rest.thenApply(tail -> concat(head, tail, maxBytes)));
  }

  private static MessageRange concat(MessageRange head, MessageRange tail, int maxBytes) {
    List<StoredMessage> all = new ArrayList<>(head.messages());
    all.addAll(tail.messages());
    return new MessageRange(all, tail.knownHead()).slice(0, maxBytes);
  }

  /** Uses binary search, because the publish time never decreases with the ID. */
  CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis) {
    if (fromId > toId) {
      return CompletableFuture.completedFuture(fromId);
    }
    long middle = fromId + (toId - fromId) / 2;
    return readIntact(subject, middle, toId, 1, RangeSize.UNKNOWN)
        .thenCompose(read -> {
          StoredMessage found = read.messages().isEmpty() ? null : read.messages().get(0);
          return found != null && MessageFrame.publishedAtMillis(found.frame()) < timeMillis
              ? firstIdAtOrAfter(subject, found.id() + 1, toId, timeMillis)
              : firstIdAtOrAfter(subject, fromId, middle - 1, timeMillis);
        });
  }

  /**
   * Returns up to {@code limit} buckets between {@code from} and {@code to} that may contain rows,
   * in ascending order. All results come from the first epoch that has such buckets. A returned
   * bucket may be empty, because its rows can expire shortly before its index row.
   */
  CompletableFuture<List<Long>> nextBuckets(Subject subject, long from, long to, int limit) {
    if (from > to) {
      return CompletableFuture.completedFuture(List.of());
    }
    long epoch = Buckets.epoch(from);
    return requests
        .send(READ, Cql.SELECT_BUCKETS, subject.name(), epoch, from, to, limit)
        .thenCompose(rows -> {
          List<Long> found = new ArrayList<>();
          rows.currentPage().forEach(row -> found.add(row.getLong(0)));
          if (!found.isEmpty()) {
            return CompletableFuture.completedFuture(found);
          }
          return nextEpoch(subject, epoch + 1, Buckets.epoch(to))
              .thenCompose(next ->
                  next.isEmpty()
                      ? CompletableFuture.completedFuture(List.of())
                      : nextBuckets(subject, Buckets.firstBucket(next.getAsLong()), to, limit));
        });
  }

  private CompletableFuture<OptionalLong> nextEpoch(Subject subject, long from, long to) {
    if (from > to) {
      return CompletableFuture.completedFuture(OptionalLong.empty());
    }
    return requests
        .send(READ, Cql.SELECT_EPOCH, subject.name(), from, to)
        .thenApply(rows -> {
          Row row = rows.one();
          return row == null ? OptionalLong.empty() : OptionalLong.of(row.getLong(0));
        });
  }

  private CompletableFuture<StoredMessage> message(Subject subject, Row row) {
    CompletableFuture<StoredMessage> message =
        frame(subject, row).thenApply(frame -> decode(subject, MessageColumns.id(row), frame));
    if (MessageColumns.areSelected(row)) {
      return message;
    }
    // A row also looks damaged if its writer noticed feature level 4 before this node did.
    return message.exceptionallyCompose(failure ->
        failure.getCause() instanceof DamagedMessageException
            ? requests
                .detectMessageColumns()
                .thenCompose(found -> found ? readAgain(subject, row.getLong(0)) : message)
            : message);
  }

  private CompletableFuture<StoredMessage> readAgain(Subject subject, long id) {
    return requests
        .send(READ, Cql.SELECT_MESSAGE, subject.name(), Buckets.bucket(id), id)
        .thenCompose(rows -> {
          Row row = rows.one();
          if (row == null || !MessageColumns.areSelected(row)) {
            throw new ArchiveException(
                "keyspace %s of %s is being migrated; try again"
                    .formatted(config.keyspace(), config.where()));
          }
          return message(subject, row);
        });
  }

  /** Returns the frame of a row in either format; empty if the row has no content. */
  private CompletableFuture<byte[]> frame(Subject subject, Row row) {
    if (!row.isNull(1)) {
      return CompletableFuture.completedFuture(
          ByteUtils.getArray(Objects.requireNonNull(row.getByteBuffer(1))));
    }
    if (!MessageColumns.arePresent(row)) {
      return joinParts(Cql.SELECT_PART, subject, row.getLong(0), row.getInt(2));
    }
    if (!row.isNull(2) && row.getInt(2) > 0) {
      return joinParts(Cql.SELECT_BODY_PART, subject, row.getLong(0), row.getInt(2))
          .thenApply(body -> MessageColumns.frame(subject, row, ByteBuffer.wrap(body)));
    }
    return CompletableFuture.completedFuture(MessageColumns.frame(subject, row));
  }

  private StoredMessage decode(Subject subject, long id, byte[] frame) {
    StoredMessage message;
    try {
      message = StoredMessage.ofFrame(subject, frame);
    } catch (IllegalStateException malformed) {
      message = null;
    }
    if (message == null || message.id() != id) {
      throw new DamagedMessageException(
          id,
          "%s returned corrupt data for message %s of \"%s\""
              .formatted(config.where(), id, subject));
    }
    return message;
  }

  private CompletableFuture<byte[]> joinParts(Cql select, Subject subject, long id, int count) {
    List<CompletableFuture<ByteBuffer>> parts = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      int part = i;
      parts.add(
          requests
              .read(READ, Buckets.PART_BYTES, select, subject.name(), id, part)
              .thenApply(rows -> part(subject, id, part, rows)));
    }
    return CompletableFuture.allOf(parts.toArray(CompletableFuture[]::new))
        .thenApply(all -> {
          int length = parts.stream().mapToInt(part -> part.join().remaining()).sum();
          ByteBuffer frame = ByteBuffer.allocate(length);
          parts.forEach(part -> frame.put(part.join()));
          return frame.array();
        });
  }

  private ByteBuffer part(Subject subject, long id, int part, AsyncResultSet rows) {
    Row row = rows.one();
    ByteBuffer bytes = row == null ? null : row.getByteBuffer(0);
    if (bytes == null) {
      throw new DamagedMessageException(
          id,
          String.format(
              "%s returned message %s of \"%s\", but part %s of its body is missing; run"
                  + " nodetool repair %s",
              config.where(), id, subject, part, config.keyspace()));
    }
    return bytes;
  }

  /**
   * The state of one range read. It proceeds from bucket to bucket, and queries the index only
   * after an empty bucket, because consecutive buckets normally all have rows. Only one request at
   * a time is in progress, so no two threads use this object at once.
   */
  private final class Run {
    private final Subject subject;
    private final long toId;
    private final int maxBytes;
    private final RangeSize size;
    private final boolean isVerifying;
    private final boolean usesIndex;
    private final List<StoredMessage> found = new ArrayList<>();
    private List<Long> knownBuckets = List.of();
    private long nextId;
    private long bytes;

    Run(
        Subject subject,
        long fromId,
        long toId,
        int maxBytes,
        RangeSize size,
        boolean isVerifying) {
      this.size = size;
      this.isVerifying = isVerifying;
      this.usesIndex = !isVerifying || toId - fromId >= Archive.EXHAUSTIVE_IDS;
      this.subject = subject;
      this.toId = toId;
      this.maxBytes = maxBytes;
      this.nextId = fromId;
    }

    CompletableFuture<MessageRange> next() {
      if (nextId > toId || isFull()) {
        return CompletableFuture.completedFuture(
            new MessageRange(found, Math.min(nextId - 1, toId)));
      }
      long bucket = Buckets.bucket(nextId);
      long lastId = Math.min(toId, Buckets.lastId(bucket));
      int limit = sizes.rows(subject, maxBytes - bytes, size);
      long expectedBytes = sizes.responseBytes(subject, Math.min(limit, lastId - nextId + 1), size);
      return requests
          .read(
              READ,
              expectedBytes,
              Cql.SELECT_MESSAGES,
              subject.name(),
              bucket,
              nextId,
              lastId,
              limit)
          .thenCompose(rows -> {
            List<Row> page = new ArrayList<>();
            rows.currentPage().forEach(page::add);
            if (!size.isKnown()) {
              learnSizes(page);
            }
            return take(page, 0)
                .thenCompose(taken -> {
                  if (isFull() || page.size() == limit) {
                    return next();
                  }
                  return page.isEmpty() && usesIndex ? skipTo(bucket + 1) : advanceTo(bucket + 1);
                });
          });
    }

    /**
     * Records the sizes of inline messages. Large bodies are stored separately and do not affect
     * the response size.
     */
    private void learnSizes(List<Row> page) {
      int largest = 0;
      for (Row row : page) {
        int size = 0;
        for (int column = 1; column < row.size() && row.isNull(2); column++) {
          ByteBuffer value = row.getBytesUnsafe(column);
          size += value == null ? 0 : value.remaining();
        }
        largest = Math.max(largest, size);
      }
      if (largest > 0) {
        sizes.read(subject, largest);
      }
    }

    private boolean isFull() {
      return !found.isEmpty() && bytes >= maxBytes;
    }

    /**
     * Adds the page's rows to the result, starting at index {@code from}, until the size limit is
     * reached.
     */
    private CompletableFuture<Void> take(List<Row> page, int from) {
      for (int i = from; i < page.size() && !isFull(); i++) {
        CompletableFuture<StoredMessage> message = message(subject, page.get(i));
        if (!message.isDone() || message.isCompletedExceptionally()) {
          int after = i + 1;
          long id = page.get(i).getLong(0);
          return message
              .thenAccept(this::add)
              .exceptionallyCompose(failure -> omit(id, failure))
              .thenCompose(done -> take(page, after));
        }
        add(message.join());
      }
      return CompletableFuture.completedFuture(null);
    }

    private CompletableFuture<Void> omit(long id, Throwable failure) {
      if (!isVerifying || !(failure.getCause() instanceof DamagedMessageException)) {
        return CompletableFuture.failedFuture(failure);
      }
      nextId = id + 1;
      return CompletableFuture.completedFuture(null);
    }

    private void add(StoredMessage message) {
      found.add(message);
      bytes += message.frame().length;
      nextId = message.id() + 1;
    }

    private CompletableFuture<MessageRange> advanceTo(long bucket) {
      nextId = Buckets.firstId(bucket);
      return next();
    }

    private CompletableFuture<MessageRange> skipTo(long bucket) {
      for (long known : knownBuckets) {
        if (known >= bucket) {
          return advanceTo(known);
        }
      }
      return nextBuckets(subject, bucket, Buckets.bucket(toId), INDEX_ROWS)
          .thenCompose(next -> {
            knownBuckets = next;
            return advanceTo(next.isEmpty() ? Buckets.bucket(toId) + 1 : next.get(0));
          });
    }
  }
}

package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.BatchStatement;
import com.datastax.oss.driver.api.core.cql.BatchType;
import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.Statement;
import com.datastax.oss.driver.api.core.metadata.Node;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.ToLongFunction;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.cassandra.Connection.Connected;

/**
 * Writes messages: first the index rows, without which the messages could not be found, then the
 * parts of large frames, then the messages. So a message that can be read is complete, even if a
 * write fails partway.
 *
 * <p>A row's timestamp is the time at which its message was published. A message never changes, so
 * writing it again changes nothing. A deletion is timestamped with the time of the deletion, so it
 * wins over a stale leader that writes the messages again.
 *
 * <p>An index row must outlive its messages, in whatever order they are written. From feature level
 * 4, each write adds its TTL to a set, whose elements expire independently. Below that level, the
 * row's timestamp is the time until which it is needed, so the longest lifetime wins.
 *
 * <p>Reads and removals go directly to the bucket in which they start. So from feature level 3 on,
 * a subject's first bucket has no index rows, and a subject with one message costs one write.
 *
 * @param minTimestampMicros the minimum write timestamp; positive only for a repair, which must
 *     override an accidental deletion
 * @param level the feature level of the keyspace, which determines the format of all rows of a
 *     write
 */
record Writes(Requests requests, IndexRows index, long minTimestampMicros, int level) {
  /** The margin by which index rows and large-frame parts outlive their message. */
  private static final long SLACK_MILLIS = 2_000;

  CompletableFuture<Void> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    Map<Partition, List<StoredMessage>> byPartition = new LinkedHashMap<>();
    List<Part> parts = new ArrayList<>();
    for (StoredMessage message : messages) {
      if (!message.isExpiredAt(nowMillis)) {
        byPartition
            .computeIfAbsent(
                new Partition(message.subject(), Buckets.bucket(message.id())),
                p -> new ArrayList<>())
            .add(message);
        addParts(message, parts);
      }
    }
    String what = "a write of " + messages.size() + " messages";
    return writeIndex(what, missing(byPartition, startIds), nowMillis)
        .thenCompose(written -> writeParts(what, parts, nowMillis))
        .thenCompose(written ->
            requests.sendAll(
                what,
                Batches.of(byPartition.values(), this::replicas),
                (connected, batch) -> insert(connected, batch, nowMillis)));
  }

  private record Partition(Subject subject, long bucket) {}

  private record Part(StoredMessage message, int number) {}

  private record Needed(IndexRows.Key row, long expiryMicros) {}

  private static void addParts(StoredMessage message, List<Part> parts) {
    if (isLarge(message)) {
      for (int part = 0; part < Buckets.parts(message.frame().length); part++) {
        parts.add(new Part(message, part));
      }
    }
  }

  /**
   * Returns the index rows that must be written because they may be missing or may expire before
   * the messages.
   */
  private List<Needed> missing(
      Map<Partition, List<StoredMessage>> byPartition, ToLongFunction<Subject> startIds) {
    boolean indexesAll = LegacyFormat.INDEXED_FIRST_BUCKETS.appliesAt(level);
    Map<IndexRows.Key, Long> expiryByRow = new LinkedHashMap<>();
    byPartition.forEach((partition, messages) -> {
      long expiry =
          messages.stream()
              .mapToLong(message -> Lifetime.expiryMicros(EvictedRange.keptUntilMillis(message)))
              .max()
              .orElseThrow();
      Subject subject = partition.subject();
      long epoch = Buckets.epoch(partition.bucket());
      // Save most subjects the lookup: no bucket precedes bucket 0.
      long firstBucket =
          partition.bucket() == 0 ? 0 : Buckets.bucket(startIds.applyAsLong(subject));
      if (indexesAll || epoch > Buckets.epoch(firstBucket)) {
        expiryByRow.merge(new IndexRows.Key(subject, true, epoch), expiry, Math::max);
      }
      if (indexesAll || partition.bucket() > firstBucket) {
        expiryByRow.merge(new IndexRows.Key(subject, false, partition.bucket()), expiry, Math::max);
      }
    });
    List<Needed> missing = new ArrayList<>();
    expiryByRow.forEach((row, expiry) -> {
      if (!index.covers(row, expiry)) {
        missing.add(new Needed(row, index.lifetime(row, expiry)));
      }
    });
    return missing;
  }

  private CompletableFuture<Void> writeIndex(String what, List<Needed> rows, long nowMillis) {
    return requests
        .sendAll(what, rows, (connected, needed) -> indexRow(connected, needed, nowMillis))
        .thenRun(() -> rows.forEach(needed -> index.written(needed.row, needed.expiryMicros)));
  }

  private BoundStatement indexRow(Connected connected, Needed needed, long nowMillis) {
    String subject = needed.row.subject().name();
    long number = needed.row.number();
    long expiry = needed.expiryMicros;
    int ttl = ttlWithSlack(Lifetime.expiresAtMillis(expiry), nowMillis);
    if (hasColumns()) {
      int rounded = Lifetime.roundUp(ttl, nowMillis);
      Set<Integer> ttls = Set.of(rounded);
      long micros = nowMillis * 1000;
      return needed.row.isEpoch()
          ? connected.bind(Cql.EXTEND_EPOCH, micros, rounded, ttls, subject, number)
          : connected.bind(
              Cql.EXTEND_BUCKET, micros, rounded, ttls, subject, Buckets.epoch(number), number);
    }
    return needed.row.isEpoch()
        ? connected.bind(Cql.INSERT_EPOCH, subject, number, expiry, ttl)
        : connected.bind(Cql.INSERT_BUCKET, subject, Buckets.epoch(number), number, expiry, ttl);
  }

  private CompletableFuture<Void> writeParts(String what, List<Part> parts, long nowMillis) {
    return requests.sendAll(
        what,
        parts,
        (connected, part) -> {
          StoredMessage message = part.message;
          ByteBuffer whole =
              hasColumns() ? MessageFrame.body(message.frame()) : ByteBuffer.wrap(message.frame());
          // Both formats have the same number of parts, because a message can be written in both
          // during an upgrade. The last part of a body can therefore be empty.
          int from = Math.min(part.number * Buckets.PART_BYTES, whole.limit());
          int length = Math.min(Buckets.PART_BYTES, whole.limit() - from);
          return connected.bind(
              hasColumns() ? Cql.INSERT_BODY_PART : Cql.INSERT_PART,
              message.subject().name(),
              message.id(),
              part.number,
              whole.slice(from, length),
              timestampMicros(message),
              ttlWithSlack(EvictedRange.keptUntilMillis(message), nowMillis));
        });
  }

  private Set<Node> replicas(StoredMessage message) {
    long id = message.id();
    return requests.replicas(Cql.SELECT_MESSAGE, message.subject().name(), Buckets.bucket(id), id);
  }

  private Statement<?> insert(Connected connected, List<StoredMessage> messages, long nowMillis) {
    List<BoundStatement> inserts = new ArrayList<>(messages.size());
    for (StoredMessage message : messages) {
      String subject = message.subject().name();
      long id = message.id();
      long bucket = Buckets.bucket(id);
      byte[] frame = message.frame();
      long micros = timestampMicros(message);
      int ttl = Lifetime.ttlSeconds(EvictedRange.keptUntilMillis(message), nowMillis);
      if (minTimestampMicros > 0) { // the damage can be in a column that the insert leaves unset
        inserts.add(connected.bind(Cql.DELETE_MESSAGE, micros - 1, subject, bucket, id));
      }
      if (hasColumns()) {
        inserts.add(
            MessageColumns.bind(
                connected.statement(Cql.INSERT_COLUMNS).boundStatementBuilder(),
                message,
                micros,
                ttl));
      } else {
        Cql insert = isLarge(message) ? Cql.INSERT_LARGE : Cql.INSERT_FRAME;
        Object value = isLarge(message) ? Buckets.parts(frame.length) : ByteBuffer.wrap(frame);
        inserts.add(connected.bind(insert, subject, bucket, id, value, micros, ttl));
      }
    }
    return inserts.size() == 1
        ? inserts.get(0)
        : BatchStatement.newInstance(BatchType.UNLOGGED).addAll(inserts);
  }

  private boolean hasColumns() {
    return !LegacyFormat.OPAQUE_FRAMES.appliesAt(level);
  }

  private static boolean isLarge(StoredMessage message) {
    return message.frame().length > Buckets.INLINE_BYTES;
  }

  private long timestampMicros(StoredMessage message) {
    return Math.max(minTimestampMicros, MessageFrame.publishedAtMillis(message.frame()) * 1000);
  }

  private static int ttlWithSlack(long expiresAtMillis, long nowMillis) {
    return Lifetime.ttlSeconds(
        expiresAtMillis == 0 ? 0 : expiresAtMillis + SLACK_MILLIS, nowMillis);
  }
}

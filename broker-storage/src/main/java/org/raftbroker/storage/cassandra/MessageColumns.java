package org.raftbroker.storage.cassandra;

import static com.datastax.oss.driver.api.core.type.codec.TypeCodecs.BIGINT;
import static com.datastax.oss.driver.api.core.type.codec.TypeCodecs.INT;
import static com.datastax.oss.driver.api.core.type.codec.TypeCodecs.TEXT;

import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.BoundStatementBuilder;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.type.codec.TypeCodec;
import com.datastax.oss.driver.api.core.type.codec.TypeCodecs;
import com.google.protobuf.UnsafeByteOperations;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Converts between a frame and the columns that replace it from feature level 4. The conversion
 * must preserve every byte, because a local copy is evicted only if the archive's frame equals it.
 *
 * <p>Values are accessed by position and with a fixed codec, because the driver's lookups cost more
 * than the conversion. A timestamp is encoded as a {@code bigint} of milliseconds.
 */
final class MessageColumns {
  /** Follows three other columns in each statement. */
  static final String NAMES =
      "body, published_at, headers, expires_at, deliver_at, previous_id, checksum";

  private static final int BODY = 3;
  private static final int PUBLISHED_AT = 4;
  private static final int HEADERS = 5;
  private static final int EXPIRES_AT = 6;
  private static final int DELIVER_AT = 7;
  private static final int PREVIOUS_ID = 8;
  private static final int CHECKSUM = 9;

  // The remaining values of Cql.INSERT_COLUMNS.
  private static final int PARTS = 10;
  private static final int TIMESTAMP = 11;
  private static final int TTL = 12;

  private static final TypeCodec<Map<String, String>> TEXT_MAP = TypeCodecs.mapOf(TEXT, TEXT);

  private MessageColumns() {}

  /**
   * Binds {@link Cql#INSERT_COLUMNS}. Leaves unused columns unset, because binding null would
   * create a tombstone.
   */
  static BoundStatement bind(
      BoundStatementBuilder insert, StoredMessage message, long micros, int ttlSeconds) {
    byte[] frame = message.frame();
    BoundStatementBuilder row =
        insert
            .set(0, message.subject().name(), TEXT)
            .set(1, Buckets.bucket(message.id()), BIGINT)
            .set(2, message.id(), BIGINT)
            .set(PUBLISHED_AT, MessageFrame.publishedAtMillis(frame), BIGINT)
            .set(HEADERS, MessageFrame.headers(frame), TEXT_MAP)
            .set(PREVIOUS_ID, MessageFrame.previousId(frame), BIGINT)
            .set(CHECKSUM, MessageFrame.checksum(frame), INT)
            .set(TIMESTAMP, micros, BIGINT)
            .set(TTL, ttlSeconds, INT);
    row = withTime(row, EXPIRES_AT, MessageFrame.expiresAtMillis(frame));
    row = withTime(row, DELIVER_AT, MessageFrame.deliverAtMillis(frame));
    return frame.length > Buckets.INLINE_BYTES
        ? row.set(PARTS, Buckets.parts(frame.length), INT).build()
        : row.setBytesUnsafe(BODY, MessageFrame.body(frame)).build();
  }

  /** Returns whether the query that returned the row asked for these columns. */
  static boolean areSelected(Row row) {
    return row.size() > BODY;
  }

  /** Returns whether the row has all required columns, apart from the body. */
  static boolean arePresent(Row row) {
    return areSelected(row)
        && !row.isNull(PUBLISHED_AT)
        && !row.isNull(HEADERS)
        && !row.isNull(PREVIOUS_ID)
        && !row.isNull(CHECKSUM);
  }

  /** Returns the frame of a row whose body is inline; empty if the body is missing. */
  static byte[] frame(Subject subject, Row row) {
    ByteBuffer body = row.getBytesUnsafe(BODY);
    return body == null ? new byte[0] : frame(subject, row, body);
  }

  static byte[] frame(Subject subject, Row row, ByteBuffer body) {
    long publishedAt = number(row, PUBLISHED_AT);
    long deliverAt = number(row, DELIVER_AT);
    NewMessage message =
        new NewMessage(
            subject,
            UnsafeByteOperations.unsafeWrap(body),
            0,
            Objects.requireNonNull(row.get(HEADERS, TEXT_MAP)),
            null,
            NewMessage.ANY_HEAD,
            deliverAt == 0 ? 0 : deliverAt - publishedAt,
            List.of(),
            Publisher.NONE);
    return MessageFrame.encode(
        message,
        id(row),
        publishedAt,
        number(row, EXPIRES_AT),
        number(row, PREVIOUS_ID),
        Objects.requireNonNullElse(row.get(CHECKSUM, INT), 0));
  }

  /** Returns the ID of a row in either format. */
  static long id(Row row) {
    return number(row, 0);
  }

  private static BoundStatementBuilder withTime(
      BoundStatementBuilder row, int column, long millis) {
    return millis == 0 ? row : row.set(column, millis, BIGINT);
  }

  private static long number(Row row, int column) {
    return Objects.requireNonNullElse(row.get(column, BIGINT), 0L);
  }
}

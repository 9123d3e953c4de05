package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.BoundStatement;
import com.datastax.oss.driver.api.core.cql.BoundStatementBuilder;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.type.reflect.GenericType;
import com.google.protobuf.UnsafeByteOperations;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;

/**
 * Converts between a frame and the columns that replace it from feature level 4. The conversion
 * must preserve every byte, because a local copy is evicted only if the archive's frame equals it.
 */
final class MessageColumns {
  static final String NAMES =
      "body, published_at, headers, expires_at, deliver_at, previous_id, checksum";

  /** Resolved once, because the driver would do it by reflection for each row. */
  private static final GenericType<Map<String, String>> HEADERS =
      GenericType.mapOf(String.class, String.class);

  private MessageColumns() {}

  /** Leaves unused columns unset, because binding null would create a tombstone. */
  static BoundStatement bind(BoundStatement insert, byte[] frame) {
    BoundStatementBuilder row =
        new BoundStatementBuilder(insert)
            .setInstant("published_at", Instant.ofEpochMilli(MessageFrame.publishedAtMillis(frame)))
            .set("headers", MessageFrame.headers(frame), HEADERS)
            .setLong("previous_id", MessageFrame.previousId(frame))
            .setInt("checksum", MessageFrame.checksum(frame));
    row = withTime(row, "expires_at", MessageFrame.expiresAtMillis(frame));
    row = withTime(row, "deliver_at", MessageFrame.deliverAtMillis(frame));
    return frame.length > Buckets.INLINE_BYTES
        ? row.setInt("parts", Buckets.parts(frame.length)).build()
        : row.setByteBuffer("body", MessageFrame.body(frame)).build();
  }

  /** Returns whether the query that returned the row asked for these columns. */
  static boolean areSelected(Row row) {
    return row.getColumnDefinitions().contains("body");
  }

  /** Returns whether the row has all required columns, apart from the body. */
  static boolean arePresent(Row row) {
    return areSelected(row)
        && !row.isNull("published_at")
        && !row.isNull("headers")
        && !row.isNull("previous_id")
        && !row.isNull("checksum");
  }

  static byte[] frame(Subject subject, Row row, ByteBuffer body) {
    long publishedAt = millis(row, "published_at");
    long deliverAt = millis(row, "deliver_at");
    NewMessage message =
        new NewMessage(
            subject,
            UnsafeByteOperations.unsafeWrap(body),
            0,
            Objects.requireNonNull(row.get("headers", HEADERS)),
            null,
            NewMessage.ANY_HEAD,
            deliverAt == 0 ? 0 : deliverAt - publishedAt);
    return MessageFrame.encode(
        message,
        row.getLong("id"),
        publishedAt,
        millis(row, "expires_at"),
        row.getLong("previous_id"),
        row.getInt("checksum"));
  }

  private static BoundStatementBuilder withTime(
      BoundStatementBuilder row, String column, long millis) {
    return millis == 0 ? row : row.setInstant(column, Instant.ofEpochMilli(millis));
  }

  private static long millis(Row row, String column) {
    return Objects.requireNonNullElse(row.getInstant(column), Instant.EPOCH).toEpochMilli();
  }
}

package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import java.util.EnumMap;
import java.util.Map;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.storage.LegacyFormat;

/**
 * The CQL statements for the archive's reads, writes and removals. Values are bound, never part of
 * the text. Each statement is idempotent, because rows have fixed timestamps and content. Each uses
 * one partition, which tells the driver which replica to ask.
 */
enum Cql {
  // Leaves the unused column unset, because binding null would create a tombstone.
  INSERT_FRAME(
      "INSERT INTO %s.messages (subject, bucket, id, frame) VALUES (?, ?, ?, ?)"
          + " USING TIMESTAMP ? AND TTL ?"),
  INSERT_LARGE(
      "INSERT INTO %s.messages (subject, bucket, id, parts) VALUES (?, ?, ?, ?)"
          + " USING TIMESTAMP ? AND TTL ?"),
  INSERT_PART(
      "INSERT INTO %s.large_frames (subject, id, part, bytes) VALUES (?, ?, ?, ?)"
          + " USING TIMESTAMP ? AND TTL ?"),
  INSERT_BUCKET(
      "INSERT INTO %s.buckets (subject, epoch, bucket) VALUES (?, ?, ?)"
          + " USING TIMESTAMP ? AND TTL ?"),
  INSERT_EPOCH("INSERT INTO %s.epochs (subject, epoch) VALUES (?, ?) USING TIMESTAMP ? AND TTL ?"),

  INSERT_COLUMNS(
      FeatureLevel.RECOVERY,
      "INSERT INTO %s.messages (subject, bucket, id, "
          + MessageColumns.NAMES
          + ", parts) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ? AND TTL ?"),
  INSERT_BODY_PART(
      FeatureLevel.RECOVERY,
      "INSERT INTO %s.large_frames (subject, id, part, body) VALUES (?, ?, ?, ?)"
          + " USING TIMESTAMP ? AND TTL ?"),
  EXTEND_BUCKET(
      FeatureLevel.RECOVERY,
      "UPDATE %s.buckets USING TIMESTAMP ? AND TTL ? SET ttls = ttls + ?"
          + " WHERE subject = ? AND epoch = ? AND bucket = ?"),
  EXTEND_EPOCH(
      FeatureLevel.RECOVERY,
      "UPDATE %s.epochs USING TIMESTAMP ? AND TTL ? SET ttls = ttls + ?"
          + " WHERE subject = ? AND epoch = ?"),

  SELECT_MESSAGE("SELECT %2$s FROM %1$s.messages WHERE subject = ? AND bucket = ? AND id = ?"),
  SELECT_MESSAGES(
      "SELECT %2$s FROM %1$s.messages"
          + " WHERE subject = ? AND bucket = ? AND id >= ? AND id <= ? LIMIT ?"),
  SELECT_PART("SELECT bytes FROM %s.large_frames WHERE subject = ? AND id = ? AND part = ?"),
  SELECT_BODY_PART(
      FeatureLevel.RECOVERY,
      "SELECT body FROM %s.large_frames WHERE subject = ? AND id = ? AND part = ?"),
  SELECT_BUCKETS(
      "SELECT bucket FROM %s.buckets"
          + " WHERE subject = ? AND epoch = ? AND bucket >= ? AND bucket <= ? LIMIT ?"),
  SELECT_EPOCH(
      "SELECT epoch FROM %s.epochs WHERE subject = ? AND epoch >= ? AND epoch <= ? LIMIT 1"),
  SELECT_PARTS("SELECT id, parts FROM %s.messages WHERE subject = ? AND bucket = ? AND id <= ?"),

  DELETE_PARTS("DELETE FROM %s.large_frames USING TIMESTAMP ? WHERE subject = ? AND id = ?"),
  DELETE_MESSAGE(
      "DELETE FROM %s.messages USING TIMESTAMP ? WHERE subject = ? AND bucket = ? AND id = ?"),
  DELETE_MESSAGES(
      "DELETE FROM %s.messages USING TIMESTAMP ? WHERE subject = ? AND bucket = ? AND id <= ?"),
  DELETE_BUCKET("DELETE FROM %s.messages USING TIMESTAMP ? WHERE subject = ? AND bucket = ?"),
  DELETE_INDEX(
      "DELETE FROM %s.buckets USING TIMESTAMP ? WHERE subject = ? AND epoch = ? AND bucket = ?"),
  DELETE_EPOCHS("DELETE FROM %s.epochs USING TIMESTAMP ? WHERE subject = ? AND epoch <= ?"),

  SELECT_CHECKPOINT(
      FeatureLevel.ISOLATION,
      "SELECT archived_index FROM %s.checkpoints WHERE shard = ? AND incarnation = ?"),
  UPDATE_CHECKPOINT(
      FeatureLevel.ISOLATION,
      "UPDATE %s.checkpoints SET archived_index = ? WHERE shard = ? AND incarnation = ?"),
  UPDATE_POSITION(
      FeatureLevel.RECOVERY,
      "UPDATE %s.checkpoints SET written_index = ?, written_at = ?, skipped_ids = ?"
          + " WHERE shard = ? AND incarnation = ?"),
  DELETE_CHECKPOINT(
      FeatureLevel.ISOLATION,
      "DELETE archived_index FROM %s.checkpoints WHERE shard = ? AND incarnation = ?");

  private final int minLevel;
  private final String text;

  Cql(String text) {
    this(0, text);
  }

  Cql(int minLevel, String text) {
    this.minLevel = minLevel;
    this.text = text;
  }

  /** Prepares the statements for the given feature level. Blocks. */
  static Map<Cql, PreparedStatement> prepare(CqlSession session, String keyspace, int level) {
    Map<Cql, PreparedStatement> prepared = new EnumMap<>(Cql.class);
    String columns =
        "id, frame, parts"
            + (LegacyFormat.OPAQUE_FRAMES.appliesAt(level) ? "" : ", " + MessageColumns.NAMES);
    for (Cql cql : values()) {
      if (level >= cql.minLevel) {
        prepared.put(cql, session.prepare(cql.text.formatted(keyspace, columns)));
      }
    }
    return prepared;
  }
}

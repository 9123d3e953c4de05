package org.raftbroker.server.restore;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.ConfigSection;

/**
 * The data sources for disaster recovery. YAML section {@code restore}. It has no effect on an
 * existing cluster.
 *
 * @param from a directory or {@code s3://BUCKET/PREFIX}; empty (the default) for an empty cluster
 * @param until the point in time to restore; null (the default) for the latest point in the backups
 * @param fromDatabases whether Cassandra and PostgreSQL are a source; default false
 * @param skipIds the number of IDs that every subject skips; by default, it depends on the source
 *     and on the subject's publish rate
 * @param drill whether this is a recovery drill, during which the original cluster keeps running.
 *     The restored cluster then only reads the databases, and cannot be backed up
 */
public record RestoreConfig(
    String from,
    @Nullable Instant until,
    boolean fromDatabases,
    OptionalLong skipIds,
    boolean drill) {
  private static final String AUTOMATIC = "auto";

  public static RestoreConfig read(ConfigSection yaml) {
    String from = yaml.text("from", "");
    String until = yaml.text("until", "");
    if (from.isEmpty() && !until.isEmpty()) {
      yaml.problem("from", "missing; restore.until requires the backup location");
    }
    boolean fromDatabases = yaml.flag("fromDatabases", false);
    if (fromDatabases && !until.isEmpty()) {
      yaml.problem(
          "until",
          "cannot be used with restore.fromDatabases, because the databases retain only their latest state");
    }
    boolean drill = yaml.flag("drill", false);
    if (drill && from.isEmpty() && !fromDatabases) {
      yaml.problem("drill", "requires restore.from or restore.fromDatabases");
    }
    return new RestoreConfig(from, time(yaml, until), fromDatabases, skipIds(yaml), drill);
  }

  private static @Nullable Instant time(ConfigSection yaml, String until) {
    try {
      return until.isEmpty() ? null : OffsetDateTime.parse(until).toInstant();
    } catch (DateTimeException e) {
      yaml.problem("until", "must be a timestamp with a time zone, such as 2026-01-31T12:00:00Z");
      return null;
    }
  }

  private static OptionalLong skipIds(ConfigSection yaml) {
    String text = yaml.text("skipIds", AUTOMATIC);
    if (text.matches("[0-9]{1,15}")) {
      return OptionalLong.of(Long.parseLong(text));
    }
    if (!text.equals(AUTOMATIC)) {
      yaml.problem("skipIds", "must be auto, or a whole number of at most 15 digits");
    }
    return OptionalLong.empty();
  }

  public boolean hasSource() {
    return !from.isEmpty() || fromDatabases;
  }

  /**
   * Returns the settings on which the members must agree. The backup path is excluded, because it
   * may differ between members.
   */
  String summary() {
    return "from: %s, until: %s, fromDatabases: %s, skipIds: %s, drill: %s"
        .formatted(
            from.isEmpty() ? "not set" : "set",
            until == null ? "latest" : until,
            fromDatabases,
            skipIds.isEmpty() ? AUTOMATIC : skipIds.getAsLong(),
            drill);
  }
}

package org.raftbroker.server.restore;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.ConfigSection;

/**
 * The data sources for disaster recovery. YAML section {@code restore}. It has no effect on an
 * existing cluster.
 *
 * @param from a directory or {@code s3://BUCKET/PREFIX}; empty (the default) for an empty cluster
 * @param until the point in time to restore; null (the default) for the latest point in the backups
 * @param fromDatabases whether Cassandra and PostgreSQL are a source. If empty (the default), a
 *     recovery uses them unless it is a drill or has {@code until}
 * @param skipIds the number of IDs that every subject skips; by default, it depends on the source
 *     and on the subject's publish rate
 * @param drill whether this is a recovery drill, during which the original cluster keeps running.
 *     The restored cluster then only reads the databases, and cannot be backed up
 */
public record RestoreConfig(
    String from,
    @Nullable Instant until,
    Optional<Boolean> fromDatabases,
    OptionalLong skipIds,
    boolean drill) {
  private static final String AUTOMATIC = "auto";

  public static RestoreConfig read(ConfigSection yaml) {
    String from = yaml.text("from", "");
    String until = yaml.text("until", "");
    var config =
        new RestoreConfig(
            from, time(yaml, until), fromDatabases(yaml), skipIds(yaml), yaml.flag("drill", false));
    if (!config.hasSource() && !until.isEmpty()) {
      yaml.problem("from", "missing; restore.until requires the backup location");
    }
    if (!config.hasSource() && config.drill) {
      yaml.problem("drill", "requires restore.from or restore.fromDatabases");
    }
    return config;
  }

  private static Optional<Boolean> fromDatabases(ConfigSection yaml) {
    String text = yaml.text("fromDatabases", AUTOMATIC);
    if (!text.matches("auto|true|false")) {
      yaml.problem("fromDatabases", "must be auto, true or false");
    }
    return text.equals(AUTOMATIC) ? Optional.empty() : Optional.of(text.equals("true"));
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
    return !from.isEmpty() || requiresDatabases();
  }

  public boolean requiresDatabases() {
    return fromDatabases.orElse(false);
  }

  /** Returns whether the databases, if the cluster has any, are a source. */
  boolean usesDatabases() {
    return fromDatabases.orElse(until == null && !drill);
  }

  /** Returns whether the operator has accepted that newer data is left out. */
  boolean acceptsLoss() {
    return until != null || drill || !usesDatabases();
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
            usesDatabases(),
            skipIds.isEmpty() ? AUTOMATIC : skipIds.getAsLong(),
            drill);
  }
}

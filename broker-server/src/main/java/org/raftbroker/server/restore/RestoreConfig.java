package org.raftbroker.server.restore;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.OffsetDateTime;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.ConfigSection;

/**
 * The backup with which a new cluster begins. YAML section {@code restore}. It has no effect on a
 * cluster that exists.
 *
 * @param from a directory or {@code s3://BUCKET/PREFIX}; empty (the default) for an empty cluster
 * @param until the moment to restore; null (the default) for the latest that the backups have
 */
public record RestoreConfig(String from, @Nullable Instant until) {
  public static RestoreConfig read(ConfigSection yaml) {
    String from = yaml.text("from", "");
    String until = yaml.text("until", "");
    if (from.isEmpty() && !until.isEmpty()) {
      yaml.problem("from", "missing; restore.until needs the place of the backups");
    }
    try {
      return new RestoreConfig(
          from, until.isEmpty() ? null : OffsetDateTime.parse(until).toInstant());
    } catch (DateTimeException e) {
      yaml.problem("until", "must be a time with its zone, such as 2026-01-31T12:00:00Z");
      return new RestoreConfig(from, null);
    }
  }
}

package org.raftbroker.cli;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongFunction;
import java.util.stream.Collectors;
import org.raftbroker.config.Units;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;

/** Formats subjects for people and for scripts. */
final class SubjectReport {
  private static final String NO_LIMIT = "no limit";

  private SubjectReport() {}

  /** A setting as text, and what the value 0 means. */
  private record Setting(String name, long value, LongFunction<String> quantity, String none) {
    String line() {
      return name + ": " + (value == 0 ? none : quantity.apply(value));
    }

    /** Returns the setting as an option, without the leading dashes. */
    String option() {
      return name.replace(' ', '-') + "=" + quantity.apply(value);
    }
  }

  /** Returns the description of one subject, one property for each line. */
  static List<String> text(SubjectDescription subject) {
    List<String> lines = new ArrayList<>();
    lines.add("subject: " + subject.getSubject());
    lines.add("shard: " + subject.getShard());
    lines.add("messages: " + subject.getMessages());
    lines.add("first id: " + subject.getFirstId());
    lines.add("last id: " + subject.getLastId());
    lines.add("stored: " + amount(subject.getStoredMessages(), subject.getStoredBytes()));
    lines.add("archived up to id: " + subject.getArchivedId());
    lines.add(
        "archived ever: " + amount(subject.getArchivedMessages(), subject.getArchivedBytes()));
    lines.add("created: " + Instant.ofEpochMilli(subject.getCreatedAtMillis()));
    settings(subject.getSettings()).forEach(setting -> lines.add(setting.line()));
    return lines;
  }

  static String json(SubjectDescription subject) {
    return Json.line(subject);
  }

  /** Returns an empty table for subjects; add a {@link #row} for each. */
  static TextTable table() {
    return new TextTable("SUBJECT,SHARD,MESSAGES,FIRST,LAST,ARCHIVED,SETTINGS");
  }

  static void row(TextTable table, SubjectDescription subject) {
    String settings =
        settings(subject.getSettings()).stream()
            .filter(setting -> setting.value != 0)
            .map(Setting::option)
            .collect(Collectors.joining(","));
    table.row(
        subject.getSubject(),
        subject.getShard(),
        subject.getMessages(),
        subject.getFirstId(),
        subject.getLastId(),
        subject.getArchivedId(),
        settings.isEmpty() ? "-" : settings);
  }

  static String contents(SubjectDescription subject) {
    return subject.getMessages() == 0
        ? "it has no messages"
        : "it has %s, ids %s to %s"
            .formatted(
                Quantity.count(subject.getMessages(), "message"),
                subject.getFirstId(),
                subject.getLastId());
  }

  private static String amount(long messages, long bytes) {
    return Quantity.count(messages, "message") + ", " + Quantity.size(bytes);
  }

  private static List<Setting> settings(SubjectSettings settings) {
    return List.of(
        new Setting(
            "default expiration",
            settings.getDefaultExpirationSeconds(),
            SubjectReport::duration,
            "never"),
        new Setting(
            "max body",
            settings.getMaxBodyBytes(),
            Units::format,
            "limits.maxBodyBytes of the nodes"),
        new Setting("max messages", settings.getMaxMessages(), Long::toString, NO_LIMIT),
        new Setting("max age", settings.getMaxAgeSeconds(), SubjectReport::duration, NO_LIMIT),
        new Setting("max bytes", settings.getMaxBytes(), Units::format, NO_LIMIT));
  }

  private static String duration(long seconds) {
    return Units.format(Duration.ofSeconds(seconds));
  }
}

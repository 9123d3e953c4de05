package org.raftbroker.cli.subjects;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.config.Units;
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;

/** Formats subjects as text or JSON. */
final class SubjectReport {
  private static final String NO_LIMIT = "no limit";

  private SubjectReport() {}

  /** A subject setting, with its formatter and the text to display when its value is 0. */
  private record Setting(String name, long value, LongFunction<String> quantity, String none) {
    String line() {
      return name + ": " + (value == 0 ? none : quantity.apply(value));
    }

    /** Returns the setting as an option, without the leading dashes. */
    String option() {
      return name.replace(' ', '-') + "=" + quantity.apply(value);
    }
  }

  /** Returns the description of one subject, one property per line. */
  static List<String> text(SubjectDescription subject) {
    List<String> lines = new ArrayList<>();
    lines.add("subject: " + subject.getSubject());
    lines.add("shard: " + subject.getShard());
    lines.add("messages: " + (isExact(subject) ? "" : "at most ") + messages(subject));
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
    String settings = options(subject.getSettings()).collect(Collectors.joining(","));
    table.row(
        subject.getSubject(),
        subject.getShard(),
        (isExact(subject) ? "" : "<=") + messages(subject),
        subject.getFirstId(),
        subject.getLastId(),
        subject.getArchivedId(),
        settings.isEmpty() ? "-" : settings);
  }

  /** Formats a retention policy's rules as command-line options. */
  static String rules(RetentionPolicy policy) {
    List<String> rules = new ArrayList<>(options(policy.getLimits()).toList());
    if (policy.getRemoveSettled()) {
      rules.add("remove-settled");
    }
    if (policy.getForgetAfterSeconds() != 0) {
      rules.add("forget-after=" + duration(policy.getForgetAfterSeconds()));
    }
    return rules.isEmpty() ? NO_LIMIT : String.join(",", rules);
  }

  /** Returns a line for each group's position. */
  static List<String> positions(List<Position> positions, @Nullable RetentionPolicy policy) {
    long lowest = positions.stream().mapToLong(Position::getNextId).min().orElse(0);
    boolean removesSettled = policy != null && policy.getRemoveSettled();
    if (positions.isEmpty()) {
      return List.of("groups: none" + (removesSettled ? "; remove-settled needs a group" : ""));
    }
    List<String> lines = new ArrayList<>();
    for (Position position : positions) {
      boolean holds = removesSettled && position.getNextId() == lowest && position.getBacklog() > 0;
      lines.add(
          "group %s: next id %s, backlog %s%s%s"
              .formatted(
                  position.getGroup(),
                  position.getNextId(),
                  position.getBacklog(),
                  position.getStopped() ? ", stopped by a dead letter" : "",
                  holds ? "; blocks further removal by remove-settled" : ""));
    }
    return lines;
  }

  private static Stream<String> options(SubjectSettings settings) {
    return settings(settings).stream().filter(setting -> setting.value != 0).map(Setting::option);
  }

  static String contents(SubjectDescription subject) {
    return messages(subject) == 0
        ? "it has no messages"
        : "it has %s%s, ids %s to %s"
            .formatted(
                isExact(subject) ? "" : "at most ",
                Quantity.count(messages(subject), "message"),
                subject.getFirstId(),
                subject.getLastId());
  }

  /** Returns the number of messages, without those that are known to have expired. */
  private static long messages(SubjectDescription subject) {
    return subject.getArchivedId() == 0
        ? Math.min(subject.getMessages(), subject.getStoredMessages())
        : subject.getMessages();
  }

  /** A message that is not on the nodes may have expired, or may be only in the archive. */
  private static boolean isExact(SubjectDescription subject) {
    return messages(subject) <= subject.getStoredMessages();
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

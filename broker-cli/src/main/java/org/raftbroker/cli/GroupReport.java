package org.raftbroker.cli;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import org.raftbroker.config.Units;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;

/** Formats groups for people. */
final class GroupReport {
  static final String TITLES =
      "GROUP,BACKLOG,OLDEST,IN-FLIGHT,DEAD-LETTERS,WORKERS,PAUSED,SUBJECTS";

  private static final String UNCOUNTED = "not counted yet";

  private GroupReport() {}

  /** Returns the description of one group, one property for each line. */
  static String text(GroupDescription group) {
    GroupSettings settings = group.getSettings();
    boolean counted = !group.getSearching();
    String oldest =
        group.getOldestSubject().isEmpty()
            ? "none is due"
            : "due for " + age(group) + ", on " + group.getOldestSubject();
    return String.join(
        "\n",
        "group: " + group.getName(),
        "subjects: " + String.join(",", settings.getSubjectsList()),
        "paused: " + yesOrNo(settings.getPaused()),
        "backlog: " + (counted ? Quantity.count(group.getBacklog(), "message") : UNCOUNTED),
        "oldest: " + (counted ? oldest : UNCOUNTED),
        "stopped subjects: " + (counted ? group.getStoppedSubjects() : UNCOUNTED),
        "in flight: " + group.getInFlight(),
        "dead letters: " + group.getDeadLetters(),
        "workers: " + group.getWorkers(),
        "created: " + Instant.ofEpochMilli(group.getCreatedAtMillis()),
        "unordered: " + yesOrNo(settings.getUnordered()),
        "fairness depth: " + settings.getFairnessDepth(),
        "batch size: " + settings.getMaxBatchSize(),
        "lease: " + duration(settings.getLeaseMillis()),
        "max attempts: " + settings.getMaxAttempts(),
        "retry min: " + duration(settings.getRetryMinMillis()),
        "retry max: " + duration(settings.getRetryMaxMillis()),
        "stop on dead letter: " + yesOrNo(settings.getStopOnDeadLetter()));
  }

  /** Returns the cells below {@link #TITLES}. */
  static List<Object> row(GroupDescription group) {
    return List.of(
        group.getName(),
        group.getSearching() ? "?" : group.getBacklog(),
        group.getOldestAgeMillis() == 0 ? "-" : age(group),
        group.getInFlight(),
        group.getDeadLetters(),
        group.getWorkers(),
        yesOrNo(group.getSettings().getPaused()),
        String.join(",", group.getSettings().getSubjectsList()));
  }

  /** Returns whole seconds, such as {@code 1h2m3s}. */
  private static String age(GroupDescription group) {
    Duration age = Duration.ofSeconds(group.getOldestAgeMillis() / 1000);
    return age.toString().replace("PT", "").toLowerCase(Locale.ROOT);
  }

  private static String duration(long millis) {
    return Units.format(Duration.ofMillis(millis));
  }

  private static String yesOrNo(boolean value) {
    return value ? "yes" : "no";
  }
}

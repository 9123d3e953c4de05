package org.raftbroker.cli.groups;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.config.Units;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.HeldMessage;
import org.raftbroker.proto.admin.Retry;
import org.raftbroker.proto.admin.WorkerDescription;

/** Formats groups for display. */
final class GroupReport {
  static final String TITLES =
      "GROUP,BACKLOG,OLDEST,IN-FLIGHT,SETTLED,REMOVED,DEAD-LETTERS,WORKERS,PAUSED,SUBJECTS";
  static final String WORKER_TITLES =
      "WORKER,CONNECTED,CONCURRENCY,STUCK,IN-FLIGHT,SUBJECT,ID,ATTEMPT,HELD-FOR";
  static final String RETRY_TITLES = "SUBJECT,ID,ATTEMPT,DUE,LAST-FAILURE";

  private GroupReport() {}

  /** Returns the description of one group, one property per line. */
  static String text(GroupDescription group) {
    GroupSettings settings = group.getSettings();
    String about = group.getEstimated() ? "about " : "";
    String oldest =
        group.getOldestSubject().isEmpty()
            ? "none is due"
            : "due for " + age(group.getOldestAgeMillis()) + ", on " + group.getOldestSubject();
    return String.join(
        "\n",
        "group: " + group.getName(),
        "subjects: " + String.join(",", settings.getSubjectsList()),
        "paused: " + yesOrNo(settings.getPaused()),
        "backlog: "
            + Quantity.count(group.getBacklog(), "message")
            + (group.getSearching() ? " so far; still scanning the subjects" : ""),
        "oldest: " + oldest,
        "stopped subjects: " + group.getStoppedSubjects(),
        "ready: " + about + group.getReady(),
        "delayed: " + about + group.getDelayed(),
        "retrying: " + about + group.getRetrying(),
        "blocked: " + about + group.getBlocked(),
        "in flight: " + group.getInFlight(),
        "limited by: " + (group.getLimitedBy().isEmpty() ? "nothing" : group.getLimitedBy()),
        "settled: " + group.getSettled(),
        "removed before settled: " + group.getRemoved(),
        "dead letters: " + group.getDeadLetters(),
        "workers: " + group.getWorkers(),
        "stuck handlers: " + group.getStuckHandlers(),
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

  /** Returns a table row that matches {@link #TITLES}. */
  static List<Object> row(GroupDescription group) {
    return List.of(
        group.getName(),
        group.getBacklog() + (group.getSearching() ? "+" : ""),
        group.getOldestAgeMillis() == 0 ? "-" : age(group.getOldestAgeMillis()),
        group.getInFlight(),
        group.getSettled(),
        group.getRemoved(),
        group.getDeadLetters(),
        group.getWorkers(),
        yesOrNo(group.getSettings().getPaused()),
        String.join(",", group.getSettings().getSubjectsList()));
  }

  /** Returns a table row that matches {@link #RETRY_TITLES}. */
  static List<Object> row(Retry retry) {
    return List.of(
        retry.getSubject(),
        retry.getId(),
        retry.getAttempt(),
        retry.getDueAtMillis() == 0 ? "-" : Instant.ofEpochMilli(retry.getDueAtMillis()),
        TextTable.cell(retry.getLastFailure()));
  }

  /**
   * Adds a row for each message leased to the worker, or a single row if the worker has no leases.
   */
  static void addRows(TextTable table, WorkerDescription worker) {
    String name = TextTable.cell(worker.getName());
    String connected = yesOrNo(worker.getConnected());
    if (worker.getHeldCount() == 0) {
      table.row(
          name,
          connected,
          worker.getConcurrency(),
          worker.getStuckHandlers(),
          worker.getInFlight());
    }
    for (HeldMessage held : worker.getHeldList()) {
      table.row(
          name,
          connected,
          worker.getConcurrency(),
          worker.getStuckHandlers(),
          worker.getInFlight(),
          held.getSubject(),
          held.getId(),
          held.getAttempt(),
          age(held.getHeldMillis()));
    }
  }

  /** Formats an age in whole seconds, such as {@code 1h2m3s}. */
  private static String age(long millis) {
    Duration age = Duration.ofSeconds(millis / 1000);
    return age.toString().replace("PT", "").toLowerCase(Locale.ROOT);
  }

  private static String duration(long millis) {
    return Units.format(Duration.ofMillis(millis));
  }

  private static String yesOrNo(boolean value) {
    return value ? "yes" : "no";
  }
}

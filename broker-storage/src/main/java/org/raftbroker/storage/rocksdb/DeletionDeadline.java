package org.raftbroker.storage.rocksdb;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Units;

/**
 * The time within which removed messages leave a node's stores. Unless it is configured, it grows
 * with the stores, so that rewriting all of them once per deadline takes a constant rate.
 * Thread-safe and non-blocking.
 */
public final class DeletionDeadline {
  private static final Duration MIN_AUTOMATIC = Duration.ofDays(1);

  /** Erasure requests commonly have to be met within a month (GDPR, article 12). */
  private static final Duration MAX_AUTOMATIC = Duration.ofDays(30);

  private static final long BYTES_PER_SECOND = 1L << 20;

  final long minMillis;
  final long maxMillis;

  private final Map<Database, Report> reports = new ConcurrentHashMap<>();

  /**
   * The state of one open store.
   *
   * @param deadlineMillis the deadline that the store applies
   * @param dueMillis when the deadline of its oldest remaining removal ends, as Unix time
   */
  record Report(long bytes, long deadlineMillis, long dueMillis) {}

  DeletionDeadline(@Nullable Duration configured) {
    minMillis = (configured == null ? MIN_AUTOMATIC : configured).toMillis();
    maxMillis = (configured == null ? MAX_AUTOMATIC : configured).toMillis();
  }

  /** Returns the longest deadline that any of the node's stores applies. */
  public Duration inForce() {
    return Duration.ofMillis(
        reports.values().stream().mapToLong(Report::deadlineMillis).reduce(millis(), Math::max));
  }

  /**
   * Returns how long ago the deadline ended for the oldest removal that may still be in a store, or
   * zero if no deadline has been missed.
   *
   * @param nowMillis the cluster time, in milliseconds since the Unix epoch
   */
  public Duration overdue(long nowMillis) {
    return Duration.ofMillis(
        nowMillis
            - reports.values().stream().mapToLong(Report::dueMillis).reduce(nowMillis, Math::min));
  }

  /** Describes an {@linkplain #overdue overdue} erasure, or returns null if there is none. */
  public @Nullable String problem(long nowMillis) {
    Duration overdue = overdue(nowMillis);
    return overdue.isZero()
        ? null
        : "removed messages are still on disk %s after their deletion deadline of %s"
            .formatted(rounded(overdue), rounded(inForce()));
  }

  private static String rounded(Duration time) {
    return Units.format(
        time.truncatedTo(
            time.toHours() > 1
                ? ChronoUnit.HOURS
                : time.toMinutes() > 1 ? ChronoUnit.MINUTES : ChronoUnit.SECONDS));
  }

  /** Returns the deadline for the current size of the stores. */
  long millis() {
    long bytes = reports.values().stream().mapToLong(Report::bytes).sum();
    return Math.max(minMillis, Math.min(bytes / BYTES_PER_SECOND * 1000, maxMillis));
  }

  void onOpened(Database store, long bytes) {
    reports.put(store, new Report(bytes, minMillis, ErasureSchedule.NEVER));
  }

  /** Has no effect on a store that has been closed meanwhile. */
  void update(Database store, Report report) {
    reports.replace(store, report);
  }

  void onClosed(Database store) {
    reports.remove(store);
  }
}

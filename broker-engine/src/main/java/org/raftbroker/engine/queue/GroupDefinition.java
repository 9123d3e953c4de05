package org.raftbroker.engine.queue;

import com.google.protobuf.UnknownFieldSet;
import java.time.Duration;
import java.util.regex.Pattern;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;

/**
 * The defaults and limits of a group. Each method throws {@link Reason#GROUP_INVALID} for invalid
 * client input.
 */
public final class GroupDefinition {
  private static final Pattern NAME = Pattern.compile("[A-Za-z0-9._-]{1,64}");
  private static final int MAX_PATTERNS = 16;
  private static final long DAY_MILLIS = Duration.ofDays(1).toMillis();

  private static final GroupSettings DEFAULT =
      GroupSettings.newBuilder()
          .setUnordered(false)
          .setMaxBatchSize(1)
          .setLeaseMillis(30_000)
          .setMaxAttempts(10)
          .setRetryMinMillis(1_000)
          .setRetryMaxMillis(600_000)
          .setStopOnDeadLetter(false)
          .setFairnessDepth(0)
          .setPaused(false)
          .build();

  private GroupDefinition() {}

  public static String name(String name) {
    if (!NAME.matcher(name).matches()) {
      throw invalid(
          "invalid group name "
              + Subject.shown(name)
              + "; use 1 to 64 letters, digits, '.', '_' and '-'");
    }
    return name;
  }

  /** Returns the settings of a new group, with all fields set. */
  public static GroupSettings created(GroupSettings given) {
    within("the number of subjects", given.getSubjectsCount(), 1, MAX_PATTERNS);
    given.getSubjectsList().forEach(SubjectPattern::of);
    GroupSettings.Builder defaults = DEFAULT.toBuilder();
    // Adjust a default backoff bound so that it does not conflict with an explicitly set bound.
    defaults.setRetryMaxMillis(Math.max(DEFAULT.getRetryMaxMillis(), given.getRetryMinMillis()));
    if (given.hasRetryMaxMillis()) {
      defaults.setRetryMinMillis(
          Math.max(1, Math.min(DEFAULT.getRetryMinMillis(), given.getRetryMaxMillis())));
    }
    return checked(defaults.mergeFrom(given));
  }

  static GroupSettings updated(GroupSettings before, GroupSettings given) {
    if (given.equals(GroupSettings.getDefaultInstance())) {
      throw invalid("settings is empty; set at least one of its fields");
    }
    GroupSettings after =
        checked(before.toBuilder().mergeFrom(given.toBuilder().clearSubjects().build()));
    boolean hasOtherSubjects =
        given.getSubjectsCount() > 0 && !given.getSubjectsList().equals(before.getSubjectsList());
    if (hasOtherSubjects || !isSameQueue(before, after)) {
      throw invalid(
          "subjects, unordered and fairness_depth cannot be changed; create another group");
    }
    return after;
  }

  /** Returns whether two groups have the same immutable settings. */
  static boolean isSameQueue(GroupSettings one, GroupSettings other) {
    return one.getSubjectsList().equals(other.getSubjectsList())
        && one.getUnordered() == other.getUnordered()
        && one.getFairnessDepth() == other.getFairnessDepth();
  }

  private static GroupSettings checked(GroupSettings.Builder settings) {
    within("max_batch_size", settings.getMaxBatchSize(), 1, 1_000);
    within("lease_millis", settings.getLeaseMillis(), 100, DAY_MILLIS);
    within("max_attempts", settings.getMaxAttempts(), 1, 1_000_000);
    within("retry_min_millis", settings.getRetryMinMillis(), 1, DAY_MILLIS);
    within(
        "retry_max_millis", settings.getRetryMaxMillis(), settings.getRetryMinMillis(), DAY_MILLIS);
    within("fairness_depth", settings.getFairnessDepth(), 0, 16);
    if (settings.getUnordered() && settings.getStopOnDeadLetter()) {
      throw invalid(
          "an unordered group cannot stop on a dead letter, because later messages may"
              + " already have been delivered; set only one of unordered and stop_on_dead_letter");
    }
    // Strip unknown fields, because replicas would reject them.
    return settings.setUnknownFields(UnknownFieldSet.getDefaultInstance()).build();
  }

  /**
   * Converts a start position to a {@link Group#startMillis} value. The state machine later caps
   * the value at the log time.
   */
  static long startMillis(GroupStart start, long nowMillis) {
    return switch (start.getStartCase()) {
      case EARLIEST, START_NOT_SET -> 0;
      case NOW -> start.getNow() ? Long.MAX_VALUE : 0;
      case TIME_MILLIS -> {
        if (start.getTimeMillis() < 0 || start.getTimeMillis() > nowMillis) {
          throw invalid(
              "time_millis is %s; specify a time in the past, from 0 to %s, or start from the current time"
                  .formatted(start.getTimeMillis(), nowMillis));
        }
        yield start.getTimeMillis();
      }
    };
  }

  private static void within(String what, long value, long min, long max) {
    if (value < min || value > max) {
      throw invalid("%s is %s; it must be between %s and %s".formatted(what, value, min, max));
    }
  }

  private static BrokerException invalid(String message) {
    return new BrokerException(Reason.GROUP_INVALID, message);
  }
}

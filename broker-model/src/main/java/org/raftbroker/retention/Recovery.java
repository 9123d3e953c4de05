package org.raftbroker.retention;

import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogRecovery;

/**
 * A disaster recovery that rolled a shard back. IDs may have been assigned in the lost history, so
 * a range of IDs is skipped in each subject before the next publish or reservation.
 *
 * @param pointMillis the recovery point, up to which all messages were recovered. In a recovery
 *     from the databases, this may be much earlier than the metadata snapshot
 * @param logMillis the log time just after the last recovered entry
 * @param timeMillis the wall-clock time of the recovery; history since the recovery point is lost
 * @param skippedIds the number of IDs skipped in each subject that is not listed in {@code
 *     busySubjects}
 * @param busySubjects the larger skip counts of high-throughput subjects, keyed by subject name
 * @param isDrill whether the original cluster still runs, and still owns the databases
 * @param isArchiveIncomplete whether the shard was restored from a catalog that was ahead of the
 *     archive
 */
public record Recovery(
    long pointMillis,
    long logMillis,
    long timeMillis,
    long skippedIds,
    Map<String, Long> busySubjects,
    boolean isDrill,
    boolean isArchiveIncomplete) {
  public Recovery {
    busySubjects = Map.copyOf(busySubjects);
  }

  public Recovery withArchiveIncomplete(boolean isIncomplete) {
    return new Recovery(
        pointMillis, logMillis, timeMillis, skippedIds, busySubjects, isDrill, isIncomplete);
  }

  public long skippedIdsOf(Subject subject) {
    return busySubjects.getOrDefault(subject.name(), skippedIds);
  }

  /**
   * Returns whether a publish time falls within the period whose history was lost in this recovery.
   */
  public boolean hasLost(long publishedAtMillis) {
    return pointMillis < publishedAtMillis && publishedAtMillis < timeMillis;
  }

  LogRecovery toProto() {
    return LogRecovery.newBuilder()
        .setPointMillis(pointMillis)
        .setLogMillis(logMillis)
        .setTimeMillis(timeMillis)
        .setSkippedIds(skippedIds)
        .putAllBusySubjects(new TreeMap<>(busySubjects))
        .setDrill(isDrill)
        .setArchiveIncomplete(isArchiveIncomplete)
        .build();
  }

  static Recovery of(LogRecovery proto) {
    return new Recovery(
        proto.getPointMillis(),
        proto.getLogMillis(),
        proto.getTimeMillis(),
        proto.getSkippedIds(),
        proto.getBusySubjectsMap(),
        proto.getDrill(),
        proto.getArchiveIncomplete());
  }
}

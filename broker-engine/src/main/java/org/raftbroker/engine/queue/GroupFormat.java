package org.raftbroker.engine.queue;

import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;

/**
 * Converts between API messages and log messages. They are separate types, so that an API change
 * cannot alter the on-disk format.
 */
final class GroupFormat {
  private GroupFormat() {}

  /** Converts validated settings, with all fields set, to the log format. */
  static LogGroupSettings toLog(GroupSettings settings) {
    return LogGroupSettings.newBuilder()
        .addAllSubjects(settings.getSubjectsList())
        .setUnordered(settings.getUnordered())
        .setMaxBatchSize(settings.getMaxBatchSize())
        .setLeaseMillis(settings.getLeaseMillis())
        .setMaxAttempts(settings.getMaxAttempts())
        .setRetryMinMillis(settings.getRetryMinMillis())
        .setRetryMaxMillis(settings.getRetryMaxMillis())
        .setStopOnDeadLetter(settings.getStopOnDeadLetter())
        .setFairnessDepth(settings.getFairnessDepth())
        .setPaused(settings.getPaused())
        .build();
  }

  static GroupSettings toApi(LogGroupSettings settings) {
    return GroupSettings.newBuilder()
        .addAllSubjects(settings.getSubjectsList())
        .setUnordered(settings.getUnordered())
        .setMaxBatchSize(settings.getMaxBatchSize())
        .setLeaseMillis(settings.getLeaseMillis())
        .setMaxAttempts(settings.getMaxAttempts())
        .setRetryMinMillis(settings.getRetryMinMillis())
        .setRetryMaxMillis(settings.getRetryMaxMillis())
        .setStopOnDeadLetter(settings.getStopOnDeadLetter())
        .setFairnessDepth(settings.getFairnessDepth())
        .setPaused(settings.getPaused())
        .build();
  }

  static DeadLetter toApi(LogDeadLetter letter) {
    return DeadLetter.newBuilder()
        .setSubject(letter.getSubject())
        .setId(letter.getId())
        .setAttempts(letter.getAttempts())
        .setReason(letter.getReason())
        .setWorker(letter.getWorker())
        .setPublishedAtMillis(letter.getPublishedAtMillis())
        .setDeadLetteredAtMillis(letter.getDeadLetteredAtMillis())
        .setBody(letter.getBody())
        .putAllHeaders(letter.getHeadersMap())
        .build();
  }
}

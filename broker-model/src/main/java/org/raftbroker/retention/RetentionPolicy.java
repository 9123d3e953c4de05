package org.raftbroker.retention;

import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogRetentionPolicy;
import org.raftbroker.proto.log.LogSettings;

/**
 * The retention rules for the subjects that match a pattern.
 *
 * @param limits the default limits, which a subject's own settings override
 * @param removeSettled whether a message is removed once all groups have settled it
 * @param forgetAfterSeconds how long the state of an empty subject is kept; 0 for no limit
 */
public record RetentionPolicy(
    SubjectPattern subjects,
    SubjectSettings limits,
    boolean removeSettled,
    int forgetAfterSeconds) {

  public LogRetentionPolicy toProto() {
    return LogRetentionPolicy.newBuilder()
        .setSubjects(subjects.toString())
        .setLimits(limits.toProto())
        .setRemoveSettled(removeSettled)
        .setForgetAfterSeconds(forgetAfterSeconds)
        .build();
  }

  public static RetentionPolicy of(LogRetentionPolicy proto) {
    LogSettings limits = proto.getLimits();
    return new RetentionPolicy(
        SubjectPattern.accepted(proto.getSubjects()),
        new SubjectSettings(
            limits.getDefaultExpirationSeconds(),
            limits.getMaxBodyBytes(),
            limits.getMaxMessages(),
            limits.getMaxAgeSeconds(),
            limits.getMaxBytes()),
        proto.getRemoveSettled(),
        proto.getForgetAfterSeconds());
  }
}

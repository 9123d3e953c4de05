package org.raftbroker.group;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * A single change to a group's state in one subject.
 *
 * @param attempt the delivery attempt that this step completes; the step is rejected if this is not
 *     the message's current attempt
 * @param toId for {@code SKIP}, {@code SUSPECT} and {@code SCHEDULE}, the last ID that the step
 *     covers
 * @param dueMillis the time of the next attempt, in milliseconds since the Unix epoch
 * @param resentBytes for {@code RESEND}, the size of the dead letter
 * @param token for {@code HOLD}, the lease token
 * @param reason the failure reason
 * @param deadLetter for {@code DEAD_LETTER}, the dead letter. It includes the content, because the
 *     message may no longer be in the store
 */
public record Step(
    Kind kind,
    Subject subject,
    long id,
    int attempt,
    long toId,
    long dueMillis,
    int resentBytes,
    long token,
    String reason,
    @Nullable LogDeadLetter deadLetter) {
  /** The type of a step. */
  public enum Kind {
    ACK,
    /** Records a failed attempt and delays redelivery. */
    RETRY,
    /** Delays redelivery without recording a failed attempt. */
    RELEASE,
    /**
     * Delays redelivery until a durable lease expires. Only the lease holder may settle the
     * message.
     */
    HOLD,
    /**
     * Delays the first message of a batch whose lease has ended without a settlement. The attempt
     * is not counted as failed, because any of the worker's messages could have caused the failure.
     */
    SUSPECT,
    /**
     * Like {@code SUSPECT}, but counts the attempt as failed, because the worker held no other
     * message.
     */
    EXPIRE,
    /** Settles the message and stores its dead letter. */
    DEAD_LETTER,
    /** Skips IDs that have no stored message or that precede the group's start. */
    SKIP,
    /** Moves the cursor so that the given ID is next, and clears all other state. */
    SEEK,
    /** Removes a dead letter. */
    DROP,
    /** Removes a dead letter and redelivers its content to this group only. */
    RESEND,
    /** Sets the subject's due time in the pending-work index. Does not change the cursor. */
    SCHEDULE,
    /** Moves a message from the cursor to a timer. Requires feature level 3. */
    DEFER,
    /** Moves a message from its timer back to the cursor. */
    RESUME
  }

  public static Step ack(Subject subject, long id, int attempt) {
    return new Step(Kind.ACK, subject, id, attempt, 0, 0, 0, 0, "", null);
  }

  public static Step retry(Subject subject, long id, int attempt, long atMillis, String reason) {
    return new Step(Kind.RETRY, subject, id, attempt, 0, atMillis, 0, 0, reason, null);
  }

  public static Step release(Subject subject, long id, int attempt, long atMillis) {
    return new Step(Kind.RELEASE, subject, id, attempt, 0, atMillis, 0, 0, "", null);
  }

  public static Step hold(Subject subject, long id, int attempt, long token, long untilMillis) {
    return new Step(Kind.HOLD, subject, id, attempt, 0, untilMillis, 0, token, "", null);
  }

  public static Step suspect(
      Subject subject, long id, int attempt, long toId, long atMillis, String reason) {
    return new Step(Kind.SUSPECT, subject, id, attempt, toId, atMillis, 0, 0, reason, null);
  }

  public static Step expire(Subject subject, long id, int attempt, long atMillis, String reason) {
    return new Step(Kind.EXPIRE, subject, id, attempt, id, atMillis, 0, 0, reason, null);
  }

  public static Step defer(Subject subject, long id, long untilMillis) {
    return new Step(Kind.DEFER, subject, id, 0, 0, untilMillis, 0, 0, "", null);
  }

  public static Step schedule(Subject subject, long knownHead, long atMillis) {
    return new Step(Kind.SCHEDULE, subject, 0, 0, knownHead, atMillis, 0, 0, "", null);
  }

  public static Step deadLetter(LogDeadLetter letter) {
    return new Step(
        Kind.DEAD_LETTER,
        Subject.accepted(letter.getSubject()),
        letter.getId(),
        letter.getAttempts(),
        0,
        0,
        0,
        0,
        "",
        letter);
  }

  public static Step skip(Subject subject, long fromId, long toId) {
    return new Step(Kind.SKIP, subject, fromId, 0, toId, 0, 0, 0, "", null);
  }

  /** Returns an administrative step: {@code SEEK}, {@code DROP} or {@code RESEND}. */
  public static Step of(Kind kind, Subject subject, long id) {
    return new Step(kind, subject, id, 0, 0, 0, 0, 0, "", null);
  }

  /** Returns a {@code RESEND} step whose estimated size includes the size of the dead letter. */
  public static Step resend(Subject subject, long id, int letterBytes) {
    return new Step(Kind.RESEND, subject, id, 0, 0, 0, letterBytes, 0, "", null);
  }

  public static Step resume(Subject subject, long id, int attempt) {
    return new Step(Kind.RESUME, subject, id, attempt, 0, 0, 0, 0, "", null);
  }

  /** Returns whether an administrator requested the step. */
  public boolean isAdministrative() {
    return kind == Kind.SEEK || kind == Kind.DROP || kind == Kind.RESEND;
  }

  /** Returns whether the step can assign a new ID in its subject. */
  public boolean assignsId() {
    return switch (kind) {
      case RESEND -> true;
      case ACK,
          RETRY,
          RELEASE,
          HOLD,
          SUSPECT,
          EXPIRE,
          DEAD_LETTER,
          SKIP,
          SEEK,
          DROP,
          SCHEDULE,
          DEFER,
          RESUME ->
          false;
    };
  }

  /** Returns whether the step refers to a delivery attempt. Attempts are numbered from 1. */
  public boolean hasAttempt() {
    return attempt != 0;
  }

  /**
   * Returns an upper bound on the step's size in the log, including any dead letter that it
   * resends.
   */
  public int estimatedBytes() {
    int letter = deadLetter == null ? 0 : deadLetter.getSerializedSize();
    return 56
        + NewMessage.UTF8_BYTES_PER_CHAR * (subject.name().length() + reason.length())
        + letter
        + resentBytes;
  }
}

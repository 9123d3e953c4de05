package org.raftbroker.group;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * One change of a group in one subject.
 *
 * @param attempt the attempt that ends; the step is refused if the message is at another one
 * @param toId the last id that a {@code SKIP} passes, that a {@code SUSPECT} concerns, or that a
 *     {@code SCHEDULE} knows of
 * @param dueMillis the time of the next attempt, since the Unix epoch
 * @param resentBytes for {@code RESEND}, the size of the dead letter
 * @param token for {@code HOLD}, that of the lease
 * @param reason what went wrong
 * @param deadLetter for {@code DEAD_LETTER}, with the content, because the message may have left
 *     the store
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
  /** What a step does. */
  public enum Kind {
    ACK,
    /** Counts the attempt, and delays the next one. */
    RETRY,
    /** Delays the message without counting the attempt. */
    RELEASE,
    /** Delays the message until the end of a durable lease, which alone may settle it. */
    HOLD,
    /**
     * Delays the first message of a batch whose lease has ended without a settlement. Any message
     * of the worker may be the cause, so the attempt does not count.
     */
    SUSPECT,
    /** Like {@code SUSPECT}, but counts the attempt: the worker held nothing else. */
    EXPIRE,
    /** Settles the message and stores its dead letter. */
    DEAD_LETTER,
    /** Passes ids that have no message (any more), or are before the group's start. */
    SKIP,
    /** Makes the id the next one, and forgets everything else. */
    SEEK,
    /** Removes a dead letter. */
    DROP,
    /** Removes a dead letter and makes its content a message of this group alone. */
    RESEND,
    /** Sets the subject's time in the index of pending work. Does not change the cursor. */
    SCHEDULE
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

  /** Returns a step of an administrator: {@code SEEK}, {@code DROP} or {@code RESEND}. */
  public static Step of(Kind kind, Subject subject, long id) {
    return new Step(kind, subject, id, 0, 0, 0, 0, 0, "", null);
  }

  /** Returns a {@code RESEND} that weighs as much as its letter. */
  public static Step resend(Subject subject, long id, int letterBytes) {
    return new Step(Kind.RESEND, subject, id, 0, 0, 0, letterBytes, 0, "", null);
  }

  /** Returns whether it records a failure, with its reason. */
  public boolean isFailure() {
    return kind == Kind.RETRY || kind == Kind.SUSPECT || kind == Kind.EXPIRE;
  }

  /** Returns an upper bound of its bytes in the log, and of the letter that it resends. */
  public int weight() {
    int letter = deadLetter == null ? 0 : deadLetter.getSerializedSize();
    return 56
        + NewMessage.UTF8_BYTES_PER_CHAR * (subject.name().length() + reason.length())
        + letter
        + resentBytes;
  }
}

package org.raftbroker.group;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * One change of a group in one subject.
 *
 * @param attempt the attempt that ends; the step is refused if the message is at another one
 * @param toId for {@code SKIP}, the last id
 * @param dueMillis for {@code RETRY} and {@code RELEASE}, the time of the next attempt, since the
 *     Unix epoch
 * @param resentBytes for {@code RESEND}, the size of the dead letter
 * @param reason for {@code RETRY}, what went wrong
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
    String reason,
    @Nullable LogDeadLetter deadLetter) {
  /** What a step does. */
  public enum Kind {
    ACK,
    /** Counts the attempt, and delays the next one. */
    RETRY,
    /** Delays the message without counting the attempt. */
    RELEASE,
    /** Settles the message and stores its dead letter. */
    DEAD_LETTER,
    /** Passes ids that have no message (any more), or are before the group's start. */
    SKIP,
    /** Makes the id the next one, and forgets everything else. */
    SEEK,
    /** Removes a dead letter. */
    DROP,
    /** Removes a dead letter and publishes its content. */
    RESEND
  }

  public static Step ack(Subject subject, long id, int attempt) {
    return new Step(Kind.ACK, subject, id, attempt, 0, 0, 0, "", null);
  }

  public static Step retry(Subject subject, long id, int attempt, long atMillis, String reason) {
    return new Step(Kind.RETRY, subject, id, attempt, 0, atMillis, 0, reason, null);
  }

  public static Step release(Subject subject, long id, int attempt, long atMillis) {
    return new Step(Kind.RELEASE, subject, id, attempt, 0, atMillis, 0, "", null);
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
        "",
        letter);
  }

  public static Step skip(Subject subject, long fromId, long toId) {
    return new Step(Kind.SKIP, subject, fromId, 0, toId, 0, 0, "", null);
  }

  /** Returns a step of an administrator: {@code SEEK}, {@code DROP} or {@code RESEND}. */
  public static Step of(Kind kind, Subject subject, long id) {
    return new Step(kind, subject, id, 0, 0, 0, 0, "", null);
  }

  /** Returns a {@code RESEND} that weighs as much as the letter that it publishes. */
  public static Step resend(Subject subject, long id, int letterBytes) {
    return new Step(Kind.RESEND, subject, id, 0, 0, 0, letterBytes, "", null);
  }

  /** Returns an upper bound of its bytes in the log, and of the message that it publishes. */
  public int weight() {
    int letter = deadLetter == null ? 0 : deadLetter.getSerializedSize();
    return 48
        + NewMessage.UTF8_BYTES_PER_CHAR * (subject.name().length() + reason.length())
        + letter
        + resentBytes;
  }
}

package org.raftbroker.group;

import org.raftbroker.message.Subject;

/**
 * An entry in the pending-work index, which records that a group has unsettled messages in a
 * subject. Entries sort in row key order.
 *
 * @param bucket see {@link Group#bucket}
 * @param dueMillis a lower bound on the messages' due times, in milliseconds since the Unix epoch.
 *     Only a {@code SCHEDULE} step raises this bound; settlements do not
 */
public record Pending(long epoch, int bucket, long dueMillis, Subject subject)
    implements Comparable<Pending> {

  /** The due time of a subject on which a dead letter has halted delivery. */
  public static final long NEVER = Long.MAX_VALUE;

  private static final Subject NO_NAME = Subject.accepted("");

  public static Pending of(Group group, Subject subject, long dueMillis) {
    return new Pending(group.epoch(), group.bucket(subject), dueMillis, subject);
  }

  /** Returns a position that sorts before all entries of a bucket. */
  public static Pending start(long epoch, int bucket) {
    return new Pending(epoch, bucket, 0, NO_NAME);
  }

  @Override
  public int compareTo(Pending other) {
    if (epoch != other.epoch) {
      return Long.compare(epoch, other.epoch);
    }
    if (bucket != other.bucket) {
      return Integer.compare(bucket, other.bucket);
    }
    return dueMillis != other.dueMillis
        ? Long.compare(dueMillis, other.dueMillis)
        : compareUtf8(subject.name(), other.subject.name());
  }

  /** Compares names as their UTF-8 encodings compare, which is by code point. */
  private static int compareUtf8(String one, String other) {
    for (int i = 0; i < Math.min(one.length(), other.length()); i++) {
      if (one.charAt(i) != other.charAt(i)) {
        return Integer.compare(one.codePointAt(i), other.codePointAt(i));
      }
    }
    return Integer.compare(one.length(), other.length());
  }
}

package org.raftbroker.storage;

import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;

/**
 * Reads the state, settings and reserved IDs of a replica's subjects. See {@code ShardReader} for
 * the threading and error contract.
 */
public interface SubjectReader extends MetadataView {
  /**
   * Returns the subject's state, or null if it never existed. A deleted subject still has a state.
   */
  @Nullable SubjectState subject(Subject subject);

  /**
   * Returns subjects, including deleted subjects, sorted by name in UTF-8 byte order.
   *
   * @param afterName the exclusive lower bound on names; empty to start at the beginning
   */
  List<KnownSubject> subjects(String prefix, String afterName, int limit);

  /**
   * Returns the subject's highest ID on this replica, or 0 if none. Never accesses the disk for a
   * recently used subject.
   */
  default long head(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 0 : state.lastId();
  }

  /** Returns the first readable ID, archived or not, or 1 for an unknown subject. */
  default long firstId(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 1 : state.firstId();
  }

  /**
   * Returns the ID up to which a subject's messages are read from the archive. Messages can be
   * evicted at any time, so a caller that does not find a message must call this
   * <em>afterwards</em>.
   */
  default long evictedId(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? 0 : state.evictedId();
  }

  /** Returns the subject's settings, without the limits of its retention policy. */
  SubjectSettings settings(Subject subject);

  /** Returns the subject's settings together with the limits of its retention policy. */
  default SubjectSettings limits(Subject subject) {
    return retention().limits(subject, settings(subject));
  }

  /**
   * Returns the subject's maximum body size (0 for no limit), or empty if a disk read is required.
   */
  OptionalInt maxBodyBytesInMemory(Subject subject);

  /** Returns the first reserved range that ends at or after an ID, or null if there is none. */
  Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId);

  /** Returns the reserved range that contains {@code id}, or null if the ID was not reserved. */
  default Changes.@Nullable ReservedRange reservedRange(Subject subject, long id) {
    Changes.ReservedRange next = nextReservedRange(subject, id);
    return next != null && next.fromId() <= id ? next : null;
  }

  default boolean isReserved(Subject subject, long id) {
    return reservedRange(subject, id) != null;
  }

  /**
   * Returns whether the store contains data to remove, because the data has expired, was purged or
   * exceeds a limit.
   */
  boolean hasRemovable(long nowMillis);

  /** Returns subjects that have unreadable messages to remove, in order of first use. */
  List<KnownSubject> removalsDue(int limit);

  /**
   * Returns subjects with messages that may outlive their maximum age, in order of first use.
   *
   * @param afterNumber the exclusive lower bound on subject numbers; 0 to start at the beginning
   */
  List<AgingSubject> aging(long afterNumber, int limit);

  /**
   * A subject whose maximum age is enforced by purges. Below feature level 3, this applies only up
   * to {@code upToId}.
   */
  record AgingSubject(Subject subject, long number, long upToId) {}
}

package org.raftbroker.raft.write;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;

/**
 * Preserves the order of one call's pipelined publishes. Once a message has failed temporarily,
 * because of an outage, a full disk or a quota, later messages on its subject get the same error,
 * because they would overtake the client's retry. Thread-safe.
 */
public final class PublishFence {
  /** Estimated memory per subject, excluding its name, and per distinct error. */
  private static final int SUBJECT_BYTES = 128;

  private static final int CAUSE_BYTES = 1024;

  // Written under the lock.
  private final Map<Subject, Fenced> fenced = new ConcurrentHashMap<>();
  private @Nullable BrokerException failure;
  private long heapBytes;

  private record Fenced(BrokerException cause, int bytes) {}

  /** Fences the subjects of messages that may not have been published. */
  public synchronized void fence(List<NewMessage> messages, BrokerException cause) {
    messages.forEach(message -> fence(message.subject(), cause));
  }

  public synchronized void fence(Subject subject, BrokerException cause) {
    if (!fenced.containsKey(subject)) {
      int bytes = SUBJECT_BYTES + Character.BYTES * subject.name().length();
      if (failure == null || !isAlike(failure, cause)) {
        failure = cause;
        bytes += CAUSE_BYTES;
      }
      fenced.put(subject, new Fenced(failure, bytes));
      heapBytes += bytes;
    }
  }

  private static boolean isAlike(BrokerException one, BrokerException other) {
    return Objects.equals(one.getMessage(), other.getMessage())
        && one.metadata().equals(other.metadata());
  }

  /** Accepts a subject again. The client must have the results of its earlier messages. */
  public synchronized void resume(Subject subject) {
    Fenced removed = fenced.remove(subject);
    heapBytes -= removed == null ? 0 : removed.bytes;
  }

  /** Returns why a subject is fenced, or null if it is not. */
  public @Nullable BrokerException causeOf(Subject subject) {
    Fenced entry = fenced.get(subject);
    return entry == null ? null : entry.cause;
  }

  /** Returns why the latest subject was fenced, or null if none ever was. */
  public synchronized @Nullable BrokerException failure() {
    return failure;
  }

  public synchronized long heapBytes() {
    return heapBytes;
  }

  /**
   * Returns null if the messages may be published. Otherwise, fences all of them and returns the
   * cause.
   */
  synchronized @Nullable BrokerException check(List<NewMessage> messages) {
    for (int i = 0; i < messages.size() && !fenced.isEmpty(); i++) {
      BrokerException cause = causeOf(messages.get(i).subject());
      if (cause != null) {
        fence(messages, cause);
        return cause;
      }
    }
    return null;
  }
}

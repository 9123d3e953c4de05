package org.raftbroker.raft;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;

/**
 * Preserves the order of one client's pipelined publishes across an outage. Once a message has
 * failed, later messages on its subject must fail too, because they would overtake the client's
 * retry.
 *
 * <p>A subject stays fenced, so the owner ends its call after the first {@linkplain #failure
 * failure}. Thread-safe.
 */
public final class PublishFence {
  private final Set<Subject> fenced = new HashSet<>(); // guarded by "this"
  private volatile @Nullable BrokerException failure;

  /** Fences the subjects of messages that may not have been published. */
  public synchronized void fence(List<NewMessage> messages, BrokerException cause) {
    messages.forEach(message -> fenced.add(message.subject()));
    failure = cause;
  }

  /** Returns why subjects are fenced, or null if none is. */
  public @Nullable BrokerException failure() {
    return failure;
  }

  /**
   * Returns null if the messages may be published. Otherwise, fences all of them and returns the
   * cause.
   */
  synchronized @Nullable BrokerException check(List<NewMessage> messages) {
    BrokerException cause = failure;
    if (cause == null || messages.stream().map(NewMessage::subject).noneMatch(fenced::contains)) {
      return null;
    }
    fence(messages, cause);
    return cause;
  }
}

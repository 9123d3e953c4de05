package org.raftbroker.server.grpc.broker;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;

/**
 * Preserves the order of one call's messages under backpressure. Once a message was rejected
 * because of a full queue, disk or quota, the call's later messages on its subject get the same
 * error, because they would overtake the client's retry. Other subjects are unaffected.
 *
 * <p>A subject stays rejected, so a stream must end before the client can retry. Unlike the outages
 * that {@link org.raftbroker.raft.PublishFence} handles, these rejections are known before the next
 * frame is read. Confined to the call's event loop.
 */
final class RejectedSubjects {
  /** Estimated memory per subject, including the longest name and its own error. */
  private static final long SUBJECT_BYTES = 1024;

  private final Map<Subject, BrokerException> causes = new HashMap<>();
  private final Consumer<BrokerException> onFirst;

  /**
   * @param onFirst receives the cause of the first rejection
   */
  RejectedSubjects(Consumer<BrokerException> onFirst) {
    this.onFirst = onFirst;
  }

  /** Rejects the subject's later messages too. */
  void add(Subject subject, BrokerException cause) {
    if (causes.isEmpty()) {
      onFirst.accept(cause);
    }
    causes.put(subject, cause);
  }

  /** Returns why the subject is rejected, or null if it is not. */
  @Nullable BrokerException causeOf(Subject subject) {
    return causes.get(subject);
  }

  long heapBytes() {
    return causes.size() * SUBJECT_BYTES;
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.util.function.BiPredicate;
import org.raftbroker.message.Subject;

/** The resources that the dispatchers of all shards on a node share. Thread-safe. */
final class NodeResources {
  /**
   * The amount charged for an archive read, whose result size is unknown. Equals the default body
   * size limit.
   */
  static final long ARCHIVE_READ_BYTES = 4 << 20;

  /** A larger payload budget would only lengthen the queues to workers and to the log. */
  private static final long MAX_PAYLOAD_BYTES = 24 << 20;

  /**
   * The budget for messages being sent to workers and dead letters being written to the log. A
   * single group can use two thirds of it.
   */
  final MemoryBudget payloads;

  /**
   * The budget for archive reads. It is separate from the payload budget, so that an unresponsive
   * archive does not delay other messages.
   */
  final MemoryBudget archiveReads = new MemoryBudget(16 * ARCHIVE_READ_BYTES, 0);

  /** Charges the size of a new dead letter, or returns false if its tenant is over quota. */
  volatile BiPredicate<Subject, Integer> deadLetterQuota = (subject, bytes) -> true;

  NodeResources(long payloadBytes) {
    payloads = new MemoryBudget(Math.min(payloadBytes, MAX_PAYLOAD_BYTES), 0);
  }
}

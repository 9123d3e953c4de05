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

  /**
   * The budget for messages in transit to workers or, as dead letters, to the log. One group gets
   * 16 MiB.
   */
  final MemoryBudget payloads = new MemoryBudget(24 << 20, 0);

  /** Separate from the payloads, so that an unresponsive archive delays no other messages. */
  final MemoryBudget archiveReads = new MemoryBudget(16 * ARCHIVE_READ_BYTES, 0);

  /** Charges the size of a new dead letter, or returns false if its tenant is over quota. */
  volatile BiPredicate<Subject, Integer> deadLetterQuota = (subject, bytes) -> true;
}

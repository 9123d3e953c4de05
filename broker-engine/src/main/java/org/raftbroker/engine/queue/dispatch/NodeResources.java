package org.raftbroker.engine.queue.dispatch;

import java.util.function.BiPredicate;
import org.raftbroker.message.Subject;

/** The resources that the dispatchers of all shards on a node share. Any thread. */
final class NodeResources {
  /**
   * What an archive read counts, because the size of its result is unknown: a default body limit.
   */
  static final long ARCHIVE_READ_BYTES = 4 << 20;

  /** Messages on their way to workers or, as dead letters, to the log. One group gets 16 MiB. */
  final MemoryBudget payloads = new MemoryBudget(24 << 20, 0);

  /** Separate from the payloads, so that an unresponsive archive delays no other messages. */
  final MemoryBudget archiveReads = new MemoryBudget(16 * ARCHIVE_READ_BYTES, 0);

  /** Counts the bytes of a new dead letter, or returns false if its tenant has no room. */
  volatile BiPredicate<Subject, Integer> deadLetterQuota = (subject, bytes) -> true;
}

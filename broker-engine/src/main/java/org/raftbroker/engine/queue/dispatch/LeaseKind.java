package org.raftbroker.engine.queue.dispatch;

/**
 * Where a lease is recorded, and what can end it. The two lowest bits of its token identify the
 * kind to every leader.
 */
enum LeaseKind {
  /**
   * Held in the leader's memory. It ends with its worker's session, and the worker reports it to a
   * new leader.
   */
  SESSION(0),
  /** Recorded in the log, so that it outlives both its worker's connection and the leader. */
  DURABLE(1),
  /**
   * The visibility timeout of a {@code Pull} call. It is durable, and its expiry counts as an
   * attempt and has no backoff.
   */
  PULLED(3);

  static final int BITS = 2;

  final int tag;

  LeaseKind(int tag) {
    this.tag = tag;
  }

  static LeaseKind of(long token) {
    long tag = token & ((1 << BITS) - 1);
    if (tag == PULLED.tag) {
      return PULLED;
    }
    return tag == DURABLE.tag ? DURABLE : SESSION;
  }

  boolean isDurable() {
    return this != SESSION;
  }
}

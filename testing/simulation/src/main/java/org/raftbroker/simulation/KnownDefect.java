package org.raftbroker.simulation;

/** A broken promise whose cause is known. A simulation reports it and continues. */
enum KnownDefect {
  /** A new leader waits 5 s for a worker to state its lease, however long the lease is. */
  ELECTION_ENDS_A_LEASE,
  /** Leases that expire with their worker use up the attempts of messages that no handler began. */
  UNTRIED_DEAD_LETTER,
  /** A subject waits for the time of a delayed message that was removed. */
  REMOVED_MESSAGE_BLOCKS
}

package org.raftbroker.bench;

import java.util.BitSet;

/**
 * Records the IDs of one new subject, which must be unique and consecutive, starting at 1.
 * Thread-safe. IDs are at most 2^31-1, far more than a measurement publishes.
 */
final class IdLedger {
  private final BitSet seen = new BitSet();

  /** Records an ID. Returns false if it is invalid or was already used. */
  synchronized boolean acknowledge(long id) {
    if (id < 1 || id > Integer.MAX_VALUE || seen.get((int) id)) {
      return false;
    }
    seen.set((int) id);
    return true;
  }

  /**
   * Returns how many IDs below the highest were never acknowledged. These IDs may belong to
   * publishes that failed after they were stored.
   */
  synchronized long gaps() {
    return highest() - seen.cardinality();
  }

  synchronized long highest() {
    return Math.max(0, seen.length() - 1);
  }
}

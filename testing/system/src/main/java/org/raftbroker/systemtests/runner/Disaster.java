package org.raftbroker.systemtests.runner;

/** A loss that replication does not cover; see {@link DisasterRecovery}. */
enum Disaster {
  QUORUM_LOST,
  /**
   * Embedded storage is restored from a backup; a cluster with databases, from the databases alone.
   */
  DISKS_LOST,
  MISTAKEN_PURGE;

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}

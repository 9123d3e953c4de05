package org.raftbroker.systemtests.runner;

/** A loss that replication does not cover; see {@link DisasterRecovery}. */
enum Disaster {
  QUORUM_LOST,
  /** All disks are lost. Recovery uses a backup or, with the database tier, only the databases. */
  DISKS_LOST,
  MISTAKEN_PURGE;

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}

package org.raftbroker.systemtests.runner;

/** A data loss that replication cannot protect against; see {@link DisasterRecovery}. */
enum Disaster {
  QUORUM_LOST,
  /** All disks are lost. Recovery uses a backup or the databases. */
  DISKS_LOST,
  MISTAKEN_PURGE;

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}

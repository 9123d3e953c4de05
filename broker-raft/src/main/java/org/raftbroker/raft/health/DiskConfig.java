package org.raftbroker.raft.health;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import org.raftbroker.config.ConfigSection;

/**
 * Settings for the data directory's disk. YAML section {@code disk}.
 *
 * @param reserveBytes free space below which publishes are rejected; 16 MiB to 16 TiB. The default,
 *     0, lets {@link DiskBudget} choose the reserve
 * @param compactionBytes the compaction size for which a chosen reserve should have room
 */
public record DiskConfig(long reserveBytes, long compactionBytes) {
  public static final DiskConfig DEFAULT = new DiskConfig(0, 0);

  /** Reads the configuration section. Validation errors are recorded in {@code yaml}. */
  public static DiskConfig read(ConfigSection yaml, long compactionBytes) {
    return new DiskConfig(
        yaml.bytes("reserveBytes", DEFAULT.reserveBytes, 16L * MIB, 16_384 * GIB), compactionBytes);
  }
}

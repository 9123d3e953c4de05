package org.raftbroker.raft.health;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import org.raftbroker.config.ConfigSection;

/**
 * Settings for the data directory's disk. YAML section {@code disk}.
 *
 * @param reserveBytes free space below which publishes are rejected; 16 MiB to 16 TiB. The default,
 *     0, lets {@link DiskBudget} choose the reserve
 */
public record DiskConfig(long reserveBytes) {
  public static final DiskConfig DEFAULT = new DiskConfig(0);

  /** Reads the configuration section. Validation errors are recorded in {@code yaml}. */
  public static DiskConfig read(ConfigSection yaml) {
    return new DiskConfig(
        yaml.bytes("reserveBytes", DEFAULT.reserveBytes, 16L * MIB, 16_384 * GIB));
  }
}

package org.raftbroker.storage.rocksdb;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.ConfigSection;

/**
 * Settings of the embedded store. YAML section {@code store}; all sizes are for the node, shared by
 * its shards.
 *
 * @param blockCacheBytes the size of the cache for data read from disk; 4 MiB to 64 GiB, default a
 *     seventh of the heap's size, but at least 32 MiB. The operating system's page cache serves the
 *     remaining data
 * @param writeBufferBytes memory for the newest messages before they are flushed; 8 MiB to 16 GiB,
 *     default a sixth of the heap's size, from 40 to 256 MiB. Larger buffers produce fewer, larger
 *     files
 * @param deletionDeadline the time within which a removed message leaves this node's disk; 10 s to
 *     365 d, or by default null ({@code auto}), with which the {@link DeletionDeadline} grows with
 *     the stores
 */
public record StoreConfig(
    long blockCacheBytes, long writeBufferBytes, @Nullable Duration deletionDeadline) {
  private static final String AUTOMATIC = "auto";

  public static final StoreConfig DEFAULT = new StoreConfig(32L * MIB, 40L * MIB, null);

  public static StoreConfig read(ConfigSection yaml, long heapBytes) {
    long cacheBytes = Math.max(DEFAULT.blockCacheBytes, heapBytes / 7 / MIB * MIB);
    long bufferBytes = Math.max(DEFAULT.writeBufferBytes, Math.min(heapBytes / 6 / MIB, 256) * MIB);
    return new StoreConfig(
        yaml.bytes("blockCacheBytes", cacheBytes, 4L * MIB, 64 * GIB),
        yaml.bytes("writeBufferBytes", bufferBytes, 8L * MIB, 16 * GIB),
        yaml.text("deletionDeadline", AUTOMATIC).equals(AUTOMATIC)
            ? null
            : yaml.duration(
                "deletionDeadline",
                Duration.ofDays(1),
                Duration.ofSeconds(10),
                Duration.ofDays(365)));
  }

  /** Returns the temporary disk space with which compactions write the least. */
  public long compactionBytes() {
    return RocksStores.COMPACTION_PER_BUFFER * writeBufferBytes;
  }
}

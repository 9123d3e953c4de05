package org.raftbroker.raft.ratis;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys.Log;
import org.apache.ratis.server.RaftServerConfigKeys.Read;
import org.apache.ratis.server.RaftServerConfigKeys.Snapshot;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.raftbroker.raft.consensus.RaftConfig;

/**
 * Translates our configuration into Ratis properties. Several of Ratis' defaults would break the
 * broker's guarantees. So the safety-critical settings are set here, and checked again in the
 * properties with which the server actually starts.
 */
final class RaftSettings {
  /**
   * Maximum log entry size: the largest message or batch that any node's configuration allows, with
   * its headers, names and framing. The same on every node, regardless of its own limits, because
   * every node must be able to read entries proposed by any other node.
   */
  static final int MAX_ENTRY_BYTES = 9 << 20;

  /** Maximum size of a request between nodes: the entries plus Ratis' overhead. */
  static final int MAX_REQUEST_BYTES = 2 * MAX_ENTRY_BYTES;

  /** Bytes that Ratis adds to an entry in the log: a length and a checksum. */
  private static final int FRAME_BYTES = 16;

  private static final int CLOSED_SEGMENTS_IN_MEMORY = 1;

  /**
   * The ratio of heap usage to on-disk size for the smallest entries, each of which needs a few
   * hundred bytes of objects. Ignoring this overhead can exhaust the heap.
   */
  private static final int HEAP_BYTES_PER_FILE_BYTE = 3;

  /**
   * Ratis' heap overhead per log entry, which remains even after the entry's segment is evicted
   * from the cache.
   */
  static final int HEAP_BYTES_PER_ENTRY = 340;

  /** Minimum log segment size. Smaller segments would roll over too often. */
  private static final int MIN_SEGMENT_BYTES = 32 << 10;

  /**
   * Ratis preallocates this many zero bytes, or the size of an entry if that is larger. An fsync
   * within preallocated space does not have to update the file size, which halves its latency. The
   * trade-off is that the space may be written twice, first with zeros and then with entries.
   * Writing the zeros delays the entry that triggered the preallocation.
   */
  private static final int PREALLOCATED_BYTES = 64 << 10;

  private static final int SNAPSHOT_CHUNK_BYTES = 1 << 20;

  private RaftSettings() {}

  /**
   * @param shards the maximum number of replicas on this node
   */
  static RaftProperties of(RaftConfig config, int shards, Path storage) {
    RaftProperties properties = new RaftProperties();
    RaftServerConfigKeys.setStorageDir(properties, List.of(storage.toFile()));

    RaftConfigKeys.Rpc.setType(properties, new RaftTransport.Type());
    Log.setLogMetadataEnabled(properties, false); // LogSender sends the commit index

    Log.setUseMemory(properties, false);
    Log.setUnsafeFlushEnabled(properties, false);
    Log.setAsyncFlushEnabled(properties, false);
    Log.setCorruptionPolicy(properties, Log.CorruptionPolicy.EXCEPTION);
    divideMemory(properties, config, shards);
    Log.setPreallocatedSize(properties, SizeInBytes.valueOf(PREALLOCATED_BYTES));
    // Limit the segment cache. Replication reads recent entries from this cache, and older entries
    // from disk.
    Log.setSegmentCacheNumMax(properties, CLOSED_SEGMENTS_IN_MEMORY);
    int bufferBytes = MAX_ENTRY_BYTES + FRAME_BYTES;
    Log.Appender.setBufferByteLimit(properties, SizeInBytes.valueOf(bufferBytes));
    Log.setWriteBufferSize(properties, SizeInBytes.valueOf(bufferBytes + FRAME_BYTES));
    // Disable Ratis' request ordering, which costs two thread switches per request.
    // RaftRequestHandler already keeps requests in order.
    Log.setAppendEntriesComposeEnabled(properties, false);
    Log.Appender.setSnapshotChunkSizeMax(properties, SizeInBytes.valueOf(SNAPSHOT_CHUNK_BYTES));
    Log.setQueueByteLimit(properties, SizeInBytes.valueOf(2L * bufferBytes));
    Log.setPurgeGap(properties, 1);

    // Disable automatic snapshots, during which Ratis would stop applying and writing entries.
    // ShardMaintenance takes snapshots and purges the log instead.
    Snapshot.setAutoTriggerEnabled(properties, false);

    Read.setOption(properties, Read.Option.LINEARIZABLE);
    // Disable leader leases, which allow reads without contacting a quorum. Just after an election,
    // the deposed leader could otherwise serve stale reads.
    Read.setLeaderLeaseEnabled(properties, false);

    // A follower sleeps for a random interval of one to two election timeouts, and starts an
    // election if it received nothing from the leader during that interval. An election therefore
    // starts 1 to 4 timeouts after the leader's last message. With two followers, the median is 1.7
    // timeouts and the p90 is 2.5. Less jitter would speed up failover, but would cause repeated
    // split votes.
    TimeDuration timeout =
        TimeDuration.valueOf(config.electionTimeout().toMillis(), TimeUnit.MILLISECONDS);
    RaftServerConfigKeys.Rpc.setTimeoutMin(properties, timeout);
    RaftServerConfigKeys.Rpc.setTimeoutMax(properties, timeout.multiply(2));
    // Set explicitly how long a learner may go without progress, because the default depends on the
    // timeouts above.
    RaftServerConfigKeys.setStagingTimeout(properties, timeout.multiply(9));
    // Make the log sender pause between heartbeats once its follower has been unresponsive for one
    // election timeout. Without this setting, Ratis retries in a tight loop for a minute.
    RaftServerConfigKeys.Rpc.setSlownessTimeout(properties, timeout);
    // Raise the JVM pause threshold so that a node that was paused for minutes steps down and
    // resumes. By default, Ratis would shut the server down.
    RaftServerConfigKeys.setCloseThreshold(properties, TimeDuration.valueOf(3650, TimeUnit.DAYS));
    RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(properties, timeout.multiply(2));
    RaftServerConfigKeys.LeaderElection.setPreVote(properties, true);
    // Expire Ratis' retry cache quickly. It is unused, because producer sessions deduplicate
    // submissions and Ratis sees every entry as a new request. Its entries would otherwise survive
    // young collections.
    RaftServerConfigKeys.RetryCache.setExpiryTime(properties, TimeDuration.ONE_MILLISECOND);
    assertSafe(properties);
    return properties;
  }

  /**
   * Returns the snapshot interval in entries. A snapshot lets Ratis release its per-entry memory,
   * so the configured interval is reduced if that memory would exceed a quarter of the log memory
   * budget.
   */
  static int snapshotEveryEntries(RaftConfig config, int shards) {
    long share = config.logMemoryBytes() / 4 / HEAP_BYTES_PER_ENTRY / shards;
    return (int) Math.min(config.snapshotEveryEntries(), share);
  }

  /**
   * Sets the segment size so that all cached segments fit in three quarters of the memory budget.
   * Applies to replicas that start afterwards.
   */
  static void divideMemory(RaftProperties properties, RaftConfig config, int shards) {
    long share =
        config.logMemoryBytes()
            / 4
            * 3
            / ((1L + CLOSED_SEGMENTS_IN_MEMORY) * HEAP_BYTES_PER_FILE_BYTE * shards);
    long segmentBytes = Math.min(config.segmentBytes(), Math.max(share, MIN_SEGMENT_BYTES));
    Log.setSegmentSizeMax(properties, SizeInBytes.valueOf(segmentBytes));
    Log.setSegmentCacheSizeMax(
        properties, SizeInBytes.valueOf(CLOSED_SEGMENTS_IN_MEMORY * segmentBytes));
  }

  /** Throws if a setting could lose an acknowledged message or return stale data. */
  static void assertSafe(RaftProperties properties) {
    Map<String, Boolean> unsafe = new LinkedHashMap<>();
    unsafe.put(Log.USE_MEMORY_KEY + " keeps the log in memory", Log.useMemory(properties));
    unsafe.put(
        Log.UNSAFE_FLUSH_ENABLED_KEY + " acknowledges before fsync",
        Log.unsafeFlushEnabled(properties));
    unsafe.put(
        Log.ASYNC_FLUSH_ENABLED_KEY + " may acknowledge what was not fsynced",
        Log.asyncFlushEnabled(properties));
    unsafe.put(
        Log.CORRUPTION_POLICY_KEY + " drops entries after a corrupt one, and votes",
        Log.corruptionPolicy(properties) != Log.CorruptionPolicy.EXCEPTION);
    unsafe.put(
        RaftServerConfigKeys.STORAGE_DIR_KEY + " is a temporary directory",
        RaftServerConfigKeys.storageDir(properties)
            .equals(RaftServerConfigKeys.STORAGE_DIR_DEFAULT));
    unsafe.put(
        Read.OPTION_KEY + " allows stale reads",
        Read.option(properties) != Read.Option.LINEARIZABLE);
    unsafe.put(
        Read.LEADER_LEASE_ENABLED_KEY + " allows stale reads after an election",
        Read.leaderLeaseEnabled(properties));
    unsafe.put(
        RaftServerConfigKeys.LeaderElection.PRE_VOTE_KEY + " lets a rejoining node depose a leader",
        !RaftServerConfigKeys.LeaderElection.preVote(properties));
    unsafe.values().removeIf(isUnsafe -> !isUnsafe);
    if (!unsafe.isEmpty()) {
      throw new IllegalStateException(
          "unsafe Raft settings: " + String.join("; ", unsafe.keySet()));
    }
  }
}

package org.raftbroker.server.metrics;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.raftbroker.raft.write.GroupCommitConfig;

/**
 * Measures the saturation of each shard leader. Thread-safe.
 *
 * <p>The fraction of time during which any entry is in flight is a poor measure: with group commit,
 * a light load already keeps small entries in flight all the time. A leader absorbs more load by
 * making entries larger, until they are full. So this class counts only the time spent committing
 * entries that are at least half full, whether the bottleneck is CPU, disk or network.
 */
final class LeaderLoad {
  private static final int LARGE_BYTES = GroupCommitConfig.DEFAULT.maxBatchBytes() / 2;
  private static final int LARGE_MESSAGES = GroupCommitConfig.DEFAULT.maxBatchMessages() / 2;

  private final MeterRegistry registry;
  private final Map<Integer, Counter> secondsByShard = new ConcurrentHashMap<>();

  LeaderLoad(MeterRegistry registry) {
    this.registry = registry;
  }

  /** Counts an entry that this node has committed as the shard's leader. */
  void onCommitted(int shard, int messages, int bytes, long nanos) {
    Counter seconds = secondsByShard.get(shard);
    if (seconds == null) {
      seconds = register(shard); // the registry gives racing threads the same counter
      secondsByShard.put(shard, seconds);
    }
    if (bytes >= LARGE_BYTES || messages >= LARGE_MESSAGES) {
      seconds.increment(nanos / 1e9);
    }
  }

  private Counter register(int shard) {
    return Counter.builder("broker.shard.busy.seconds")
        .description(
            "Time that this node, as leader, spent committing entries that were at least"
                + " half full")
        .tag("shard", Integer.toString(shard))
        .register(registry);
  }
}

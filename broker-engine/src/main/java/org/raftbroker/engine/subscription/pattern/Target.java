package org.raftbroker.engine.subscription.pattern;

import org.raftbroker.message.Layout;
import org.raftbroker.proto.peer.PatternPosition;
import org.raftbroker.proto.peer.ShardPosition;

/**
 * The positions that a pattern subscription must reach to have caught up. They were read after a
 * read barrier in each shard.
 */
record Target(PatternPosition ends, int firstShards) {
  /** Returns whether a position is at or after the target. */
  boolean isPassed(int shard, ShardPosition position) {
    return position.getUntilMillis() == 0
        && PatternReader.fromProto(position).compareTo(PatternReader.fromProto(end(shard))) >= 0;
  }

  /**
   * Returns whether a stream may report at this position that it has caught up. It must be between
   * two log entries, because an entry can contain an append.
   */
  boolean isReached(int shard, ShardPosition position) {
    return isPassed(shard, position) && position.getOffset() == 0;
  }

  /** Returns the log index up to which a shard must be read from a position; at least 1. */
  long wantedLogIndex(int shard, ShardPosition position) {
    return isPassed(shard, position) && position.getOffset() > 0
        ? position.getLogIndex() + 1
        : Math.max(1, end(shard).getLogIndex());
  }

  /** A shard that was split off later has its parent's history up to the target. */
  private ShardPosition end(int shard) {
    return shard < ends.getShardsCount()
        ? ends.getShards(shard)
        : end(Layout.of(firstShards).parentOf(shard).number());
  }
}

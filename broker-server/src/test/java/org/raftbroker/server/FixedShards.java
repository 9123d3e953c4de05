package org.raftbroker.server;

import java.util.List;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;

/** Shards that are never split. */
public record FixedShards(List<? extends Shard> all) implements Shards {
  @Override
  public Layout layout() {
    return Layout.of(all.size());
  }

  @Override
  public void extendTo(int count) {
    if (count > all.size()) {
      throw new IllegalStateException("these shards cannot become " + count);
    }
  }
}

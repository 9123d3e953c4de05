package org.raftbroker.server.cluster;

import org.raftbroker.config.ConfigSection;

/**
 * Replica placement settings. YAML section {@code placement}. Only the settings of the node that
 * leads shard 0 have an effect.
 *
 * @param maxMoves how many shards may move replicas at the same time; 1 to 64, default 1. Each move
 *     sends a shard's store from its leader to one node. More concurrent moves finish sooner, but
 *     leave less disk and network capacity for publishing
 */
public record PlacementConfig(int maxMoves) {
  public static PlacementConfig read(ConfigSection yaml) {
    return new PlacementConfig(yaml.count("maxMoves", 1, 1, 64));
  }
}

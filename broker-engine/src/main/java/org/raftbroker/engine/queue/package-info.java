/**
 * Groups at any node, across all shards: a worker's stream is relayed to the leader of each shard,
 * and administration goes to the leaders that it concerns. Shard 0 says which groups exist.
 */
@NullMarked
package org.raftbroker.engine.queue;

import org.jspecify.annotations.NullMarked;

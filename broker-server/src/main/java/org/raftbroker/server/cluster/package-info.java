/**
 * The control plane: joining the cluster, watching the cluster map, and, on the leader of the shard
 * that stores the map, placing replicas. Depends on shards, peers and membership, but not on the
 * public service.
 */
@NullMarked
package org.raftbroker.server.cluster;

import org.jspecify.annotations.NullMarked;

/**
 * Cluster-wide group operations, available on every node. A worker's stream is relayed to each
 * shard leader, and administrative requests are routed to the relevant leaders. Shard 0 holds the
 * authoritative group definitions.
 */
@NullMarked
package org.raftbroker.engine.queue;

import org.jspecify.annotations.NullMarked;

/**
 * Communication with other nodes: peer connections, forwarding of submissions to shard leaders,
 * streaming from remote replicas, and broadcasts. Depends on shards, delivery, membership and gRPC,
 * but not on the public service.
 */
@NullMarked
package org.raftbroker.server.peer;

import org.jspecify.annotations.NullMarked;

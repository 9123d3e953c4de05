/**
 * Tracks the nodes of the cluster and whether they are up. Each provider has its own subpackage.
 * Depends neither on Raft nor on gRPC services.
 */
@NullMarked
package org.raftbroker.server.membership;

import org.jspecify.annotations.NullMarked;

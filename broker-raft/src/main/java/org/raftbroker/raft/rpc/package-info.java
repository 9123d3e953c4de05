/**
 * RPCs between nodes over blocking sockets. Both ends first authenticate as nodes of the cluster. A
 * connection carries one call at a time, on the threads of the caller and of the server, because
 * each log entry needs two such calls and thread hand-offs are expensive.
 */
@NullMarked
package org.raftbroker.raft.rpc;

import org.jspecify.annotations.NullMarked;

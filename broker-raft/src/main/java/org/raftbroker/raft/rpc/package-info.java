/**
 * RPCs between nodes over blocking sockets. Both ends first authenticate as nodes of the cluster. A
 * connection carries one call at a time. Calls run directly on the caller's thread and the server's
 * connection thread, because each log entry needs two such calls and thread hand-offs are
 * expensive.
 */
@NullMarked
package org.raftbroker.raft.rpc;

import org.jspecify.annotations.NullMarked;

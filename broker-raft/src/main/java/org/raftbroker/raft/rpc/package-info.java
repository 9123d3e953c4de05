/**
 * Calls between nodes on blocking sockets. Both ends first prove which node of the cluster they
 * are. A connection carries one call at a time, on the threads of the caller and of the server,
 * because each log entry needs two such calls and thread hand-offs are expensive.
 */
@NullMarked
package org.raftbroker.raft.rpc;

import org.jspecify.annotations.NullMarked;

/**
 * A node's data directory, and the local state of each replica: quarantine, health and scrubbing.
 * Independent of the Raft implementation.
 */
@NullMarked
package org.raftbroker.raft.replica;

import org.jspecify.annotations.NullMarked;

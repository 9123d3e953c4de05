/**
 * Tasks with which a shard's leader removes expired messages and enforces the maximum age. All
 * deletions are proposed through the Raft log.
 */
@NullMarked
package org.raftbroker.raft.retention;

import org.jspecify.annotations.NullMarked;

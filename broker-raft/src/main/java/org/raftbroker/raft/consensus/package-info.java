/**
 * What the write path and the read path know about Raft: the {@link ReplicatedLog}, the state of
 * the local {@link RaftReplica}, and the {@link ReplicaDirectory} of the other replicas. It
 * contains only interfaces and values; {@code raft.ratis} implements the log.
 */
@NullMarked
package org.raftbroker.raft.consensus;

import org.jspecify.annotations.NullMarked;

package org.raftbroker.raft.write;

import java.util.OptionalLong;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.time.Scheduler;

/**
 * What the write path needs from its node.
 *
 * @param timer the scheduler for tasks that never block
 * @param leaderlessTimeoutMillis the time without a known leader after which publishes are rejected
 * @param maxBacklogBytes maximum total size of unarchived frames across all shards; empty if
 *     archiving is disabled
 */
public record WriteContext(
    String selfId,
    GroupCommitConfig groupCommit,
    Forwarder forwarder,
    ReplicaDirectory directory,
    CommitObserver observer,
    Scheduler timer,
    long leaderlessTimeoutMillis,
    OptionalLong maxBacklogBytes) {}

package org.raftbroker.raft.read;

import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.time.Scheduler;

/**
 * What the read path needs from its node.
 *
 * @param timer the scheduler for tasks that never block
 * @param diskThreads runs the reads that may block on the disk
 * @param clockMillis the cluster time, by which messages expire
 * @param leaderlessTimeoutMillis how long a read is retried during an election or a restart
 * @param archive the source of evicted messages, or null if archiving is disabled
 */
public record ReadContext(
    String selfId,
    ReplicaClients clients,
    ReplicaDirectory directory,
    Scheduler timer,
    Executor diskThreads,
    LongSupplier clockMillis,
    long leaderlessTimeoutMillis,
    @Nullable CachedArchive archive) {}

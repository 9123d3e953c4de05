package org.raftbroker.raft.consensus;

/**
 * The progress of a replica that is receiving data that it missed.
 *
 * @param isSnapshot whether the replica is receiving a snapshot rather than log entries
 * @param remainingBytes the leader's estimate, which grows while clients publish
 * @param remainingSeconds the estimated time to catch up; -1 if the replica is not gaining on the
 *     leader
 * @param isFarBehind whether the lag is more than a passing delay, so that the replica serves no
 *     reads
 */
public record CatchUpStatus(
    boolean isSnapshot,
    long receivedBytes,
    long remainingBytes,
    long bytesPerSecond,
    long remainingSeconds,
    boolean isFarBehind) {}

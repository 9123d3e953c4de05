package org.raftbroker.backup;

import java.time.Instant;

/**
 * The target of a restore. Nodes that restore the same point have the same data.
 *
 * @param backup the time of the backup
 * @param until the time up to which its log is applied
 */
public record RestorePoint(Instant backup, Instant until) {}

package org.raftbroker.backup;

import java.time.Instant;

/**
 * What a restore produces. Nodes that restore the same point have the same data.
 *
 * @param backup the time of the backup
 * @param until up to which moment its log is applied
 */
public record RestorePoint(Instant backup, Instant until) {}

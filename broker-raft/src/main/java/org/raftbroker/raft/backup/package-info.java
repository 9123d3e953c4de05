/** Serves the checkpoints and log entries of local replicas to backups. */
@NullMarked
package org.raftbroker.raft.backup;

import org.jspecify.annotations.NullMarked;

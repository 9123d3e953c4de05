/**
 * The entry point for replication. Routes subjects to shards, batches publishes into log entries,
 * and defines the log interface. Depends on neither a Raft implementation nor clients.
 */
@NullMarked
package org.raftbroker.raft;

import org.jspecify.annotations.NullMarked;

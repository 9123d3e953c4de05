/**
 * Node health: disk space and latency, and the rules by which a shard rejects publishes or changes
 * its leader. Only {@code Disk} and {@code Ballast} use files and threads.
 */
@NullMarked
package org.raftbroker.raft.health;

import org.jspecify.annotations.NullMarked;

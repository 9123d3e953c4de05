/**
 * Whether a node can do its part: the space and the speed of its disk, and the rules by which a
 * shard refuses publishes or changes its leader. Only {@code Disk} and {@code Ballast} touch files
 * and threads.
 */
@NullMarked
package org.raftbroker.raft.health;

import org.jspecify.annotations.NullMarked;

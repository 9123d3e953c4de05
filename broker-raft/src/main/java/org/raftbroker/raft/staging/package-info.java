/**
 * Builds a shard's initial replica from existing data: its parent's store in a split, a backup in a
 * restore, or a surviving replica in a recovery. Raft files are accessed through {@code LogFormat}.
 */
@NullMarked
package org.raftbroker.raft.staging;

import org.jspecify.annotations.NullMarked;

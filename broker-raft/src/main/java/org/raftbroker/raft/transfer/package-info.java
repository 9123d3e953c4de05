/** Copies snapshots between nodes: resumably, at a limited rate, and within the free disk space. */
@NullMarked
package org.raftbroker.raft.transfer;

import org.jspecify.annotations.NullMarked;

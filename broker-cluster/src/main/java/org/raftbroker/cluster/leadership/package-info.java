/** Decides which replica leads a shard, based on the health of its voters. */
@NullMarked
package org.raftbroker.cluster.leadership;

import org.jspecify.annotations.NullMarked;

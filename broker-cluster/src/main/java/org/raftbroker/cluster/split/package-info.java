/** Decides when a shard is split. */
@NullMarked
package org.raftbroker.cluster.split;

import org.jspecify.annotations.NullMarked;

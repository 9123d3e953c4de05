/** Derives the cluster time from clocks that may be wrong. */
@NullMarked
package org.raftbroker.cluster.clock;

import org.jspecify.annotations.NullMarked;

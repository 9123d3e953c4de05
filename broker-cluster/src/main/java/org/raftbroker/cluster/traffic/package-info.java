/** Finds the busiest subjects and clients in bounded memory, on one node and across nodes. */
@NullMarked
package org.raftbroker.cluster.traffic;

import org.jspecify.annotations.NullMarked;

/**
 * Replica placement: the cluster map, a value that all nodes share, and the pure rules that change
 * it. Depends neither on Raft nor on the network.
 */
@NullMarked
package org.raftbroker.raft.placement;

import org.jspecify.annotations.NullMarked;

/**
 * A cluster of three engines on one thread, in simulated time. Stores, group commit and the engine
 * are real; Raft, the network and the clients are models. Begin reading at {@link
 * org.raftbroker.simulation.Simulation}.
 */
@NullMarked
package org.raftbroker.simulation;

import org.jspecify.annotations.NullMarked;

/**
 * Runs the control plane for the local replicas. Each driver observes a replica, asks a controller
 * in {@code org.raftbroker.cluster} for a decision, and executes it.
 */
@NullMarked
package org.raftbroker.raft.control;

import org.jspecify.annotations.NullMarked;

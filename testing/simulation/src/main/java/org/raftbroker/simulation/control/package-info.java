/**
 * Simulates the control plane. The controllers of {@code org.raftbroker.cluster} are real; Raft
 * groups, disks and the drivers that execute actions are modelled.
 */
@NullMarked
package org.raftbroker.simulation.control;

import org.jspecify.annotations.NullMarked;

/**
 * The fault runner, {@code ./dev faults}. A {@code Plan} names workloads, faults and operations. A
 * {@code Run} starts a {@code Testbed} and the workloads, executes the steps in an order that the
 * seed determines, and lets each workload verify what its clients have seen.
 */
@NullMarked
package org.raftbroker.systemtests.runner;

import org.jspecify.annotations.NullMarked;

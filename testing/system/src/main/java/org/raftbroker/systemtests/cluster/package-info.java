/**
 * Real nodes on this machine: ports, configuration files, processes and faults. Depends on the
 * server executable and the public API, but not on server internals.
 */
@NullMarked
package org.raftbroker.systemtests.cluster;

import org.jspecify.annotations.NullMarked;

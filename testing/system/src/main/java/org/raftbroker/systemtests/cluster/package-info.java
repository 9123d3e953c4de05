/**
 * Real nodes on this machine: ports, configuration files, processes and faults. Knows the built
 * server program and the contract for clients and operators, but nothing inside the server.
 */
@NullMarked
package org.raftbroker.systemtests.cluster;

import org.jspecify.annotations.NullMarked;

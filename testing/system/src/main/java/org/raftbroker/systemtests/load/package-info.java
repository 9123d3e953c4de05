/**
 * Clients that produce a limited load: publishers that retry, subscribers with and without
 * failover, fetchers and reservers. Each records its calls and their results in a {@code History}.
 * Depends on node clients, but not on processes, faults or the checker's rules.
 */
@NullMarked
package org.raftbroker.systemtests.load;

import org.jspecify.annotations.NullMarked;

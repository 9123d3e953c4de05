/**
 * Clients that produce a limited load: publishers that retry, subscribers that stay or resume,
 * fetchers and reservers. Each records its calls and their results in a {@code History}. Knows
 * clients of nodes, but no processes, faults or rules of the verdict.
 */
@NullMarked
package org.raftbroker.systemtests.load;

import org.jspecify.annotations.NullMarked;

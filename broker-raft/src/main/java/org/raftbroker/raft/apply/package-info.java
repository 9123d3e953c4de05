/**
 * The deterministic state machine logic that applies committed entries and assigns IDs. No I/O, no
 * clock, no threads, no logging.
 */
@NullMarked
package org.raftbroker.raft.apply;

import org.jspecify.annotations.NullMarked;

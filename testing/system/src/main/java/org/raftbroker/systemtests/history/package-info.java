/**
 * Records what clients asked of a cluster and which answers they got. {@code HistoryChecker}
 * decides whether the broker kept its promises. Knows the wire form of a message; no processes,
 * channels or clocks: callers pass the time in.
 */
@NullMarked
package org.raftbroker.systemtests.history;

import org.jspecify.annotations.NullMarked;

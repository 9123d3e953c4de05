/**
 * Records client requests and their responses. {@code HistoryChecker} checks the history against
 * the broker's guarantees. Depends on the message wire format, but not on processes, channels or
 * clocks; callers pass in the time.
 */
@NullMarked
package org.raftbroker.systemtests.history;

import org.jspecify.annotations.NullMarked;

/** Time, timers, threads and randomness as one dependency, which a simulation can replace. */
@NullMarked
package org.raftbroker.time;

import org.jspecify.annotations.NullMarked;

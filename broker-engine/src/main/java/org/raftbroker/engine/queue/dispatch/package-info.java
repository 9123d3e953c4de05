/**
 * Group dispatch on a shard leader. The dispatcher finds the subjects with work, leases their
 * messages to workers, and proposes the settlements to the log. All state is in memory and is
 * discarded when the term ends; the log records only the results. The entry point is {@link
 * org.raftbroker.engine.queue.dispatch.Dispatcher}.
 */
@NullMarked
package org.raftbroker.engine.queue.dispatch;

import org.jspecify.annotations.NullMarked;

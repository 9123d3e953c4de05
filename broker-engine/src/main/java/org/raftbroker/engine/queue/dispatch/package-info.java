/**
 * What the leader of a shard does for groups: it finds the subjects with work, leases their
 * messages to workers, and proposes the settlements to the log. All of it is in memory and ends
 * with the leadership; the log has only the outcomes. Begin at {@link
 * org.raftbroker.engine.queue.dispatch.Dispatcher}.
 */
@NullMarked
package org.raftbroker.engine.queue.dispatch;

import org.jspecify.annotations.NullMarked;

/**
 * Subscriptions of patterns. Each is a position in the journal of every shard, so it costs the same
 * with ten subjects as with a million, and a slow one costs no memory.
 */
@NullMarked
package org.raftbroker.engine.subscription.pattern;

import org.jspecify.annotations.NullMarked;

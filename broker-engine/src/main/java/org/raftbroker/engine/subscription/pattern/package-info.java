/**
 * Pattern subscriptions. A subscription is a position in each shard's journal, so it costs the same
 * for ten subjects as for a million, and a slow subscriber uses no extra memory.
 */
@NullMarked
package org.raftbroker.engine.subscription.pattern;

import org.jspecify.annotations.NullMarked;

/**
 * Subscriptions: cursors that follow a subject at their reader's pace, and the tail of encoded
 * messages that they share. Depends on shards and messages, but not on any specific transport.
 * Transports implement {@link org.raftbroker.engine.subscription.Outbound}.
 */
@NullMarked
package org.raftbroker.engine.subscription;

import org.jspecify.annotations.NullMarked;

/**
 * Pattern-based retention: the cluster's policies, and the leader's scan for subjects with
 * removable data. The state machine decides what is actually removed.
 */
@NullMarked
package org.raftbroker.engine.retention;

import org.jspecify.annotations.NullMarked;

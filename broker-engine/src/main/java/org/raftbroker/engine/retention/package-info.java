/**
 * Retention by pattern: the cluster's policies, and the leader's search for subjects from which
 * they remove something. The log decides what is removed.
 */
@NullMarked
package org.raftbroker.engine.retention;

import org.jspecify.annotations.NullMarked;

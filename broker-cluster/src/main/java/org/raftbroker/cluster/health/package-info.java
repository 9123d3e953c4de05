/** A node's health conditions, and the rule that derives readiness from them. */
@NullMarked
package org.raftbroker.cluster.health;

import org.jspecify.annotations.NullMarked;

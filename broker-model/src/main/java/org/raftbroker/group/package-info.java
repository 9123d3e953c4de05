/**
 * The replicated state of consumer groups: their settings, their position in each subject, and the
 * updates to that state. Free of side effects. Workers and leases are not modeled here, because
 * they exist only in the leader's memory.
 */
@NullMarked
package org.raftbroker.group;

import org.jspecify.annotations.NullMarked;

/** Decides at which address each member is called, and whether it is reachable. */
@NullMarked
package org.raftbroker.cluster.address;

import org.jspecify.annotations.NullMarked;

/** Fills the first replicas of a new cluster from a backup. */
@NullMarked
package org.raftbroker.server.restore;

import org.jspecify.annotations.NullMarked;

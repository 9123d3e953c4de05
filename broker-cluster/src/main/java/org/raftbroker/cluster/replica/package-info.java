/** Reconciles each replica with the cluster map: creation, repair and deletion. */
@NullMarked
package org.raftbroker.cluster.replica;

import org.jspecify.annotations.NullMarked;

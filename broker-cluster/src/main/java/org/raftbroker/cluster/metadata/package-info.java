/** The cluster map: the desired state that all nodes share. */
@NullMarked
package org.raftbroker.cluster.metadata;

import org.jspecify.annotations.NullMarked;

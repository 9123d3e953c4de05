/** The rules by which a node with an empty disk creates or joins a cluster. */
@NullMarked
package org.raftbroker.cluster.bootstrap;

import org.jspecify.annotations.NullMarked;

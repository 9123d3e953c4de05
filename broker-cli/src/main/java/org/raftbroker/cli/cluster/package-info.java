/** The commands that inspect and change the cluster and its storage tier. */
@NullMarked
package org.raftbroker.cli.cluster;

import org.jspecify.annotations.NullMarked;

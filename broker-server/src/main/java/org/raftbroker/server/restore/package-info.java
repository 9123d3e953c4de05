/** Restores a new cluster's initial replicas from a backup. */
@NullMarked
package org.raftbroker.server.restore;

import org.jspecify.annotations.NullMarked;

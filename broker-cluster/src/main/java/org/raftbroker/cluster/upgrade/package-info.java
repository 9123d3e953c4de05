/** The rules that finalize an upgrade. */
@NullMarked
package org.raftbroker.cluster.upgrade;

import org.jspecify.annotations.NullMarked;

/**
 * The {@code ./dev compare} command, and the disks of the fault runner. Like any test, they use
 * only the public classes of the cluster, load and history packages.
 */
@NullMarked
package org.raftbroker.systemtests;

import org.jspecify.annotations.NullMarked;

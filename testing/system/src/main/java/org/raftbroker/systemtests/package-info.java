/**
 * The benchmark commands, such as {@code testing/compare} and {@code testing/shards}, and the disks
 * that they share with the fault runner. Like any test, they use only the public classes of the
 * cluster, load and history packages.
 */
@NullMarked
package org.raftbroker.systemtests;

import org.jspecify.annotations.NullMarked;

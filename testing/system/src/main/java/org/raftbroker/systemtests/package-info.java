/**
 * The commands {@code testing/chaos}, {@code compare}, {@code power} and {@code scale}, which run
 * longer and with more load than the tests. Like any test, they use only the public classes of
 * clusters, load and histories.
 */
@NullMarked
package org.raftbroker.systemtests;

import org.jspecify.annotations.NullMarked;

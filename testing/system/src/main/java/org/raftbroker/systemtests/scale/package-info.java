/**
 * Measurements of replica balance and node resource usage. Uses only the public cluster classes and
 * Linux process statistics.
 */
@NullMarked
package org.raftbroker.systemtests.scale;

import org.jspecify.annotations.NullMarked;

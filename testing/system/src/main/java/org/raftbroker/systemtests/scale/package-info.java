/**
 * The workloads and measurements of {@code testing/scale}: many subjects, many subscribers, and
 * node resource usage. Uses only the public cluster classes and Linux process and connection
 * statistics.
 */
@NullMarked
package org.raftbroker.systemtests.scale;

import org.jspecify.annotations.NullMarked;

/**
 * What {@code testing/scale} does to a cluster, and what it measures: many subjects, many
 * subscribers, and the resources that nodes use. Uses only the public classes of clusters, and what
 * Linux reports of processes and connections.
 */
@NullMarked
package org.raftbroker.systemtests.scale;

import org.jspecify.annotations.NullMarked;

/** The jobs and workers of the soak test, and the resources that its nodes use over time. */
@NullMarked
package org.raftbroker.systemtests.soak;

import org.jspecify.annotations.NullMarked;

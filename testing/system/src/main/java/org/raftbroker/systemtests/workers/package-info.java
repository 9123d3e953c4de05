/**
 * Workers that run in separate processes, their event records, and the checker for those records.
 */
@NullMarked
package org.raftbroker.systemtests.workers;

import org.jspecify.annotations.NullMarked;

/** Disks with faults: they lose what was not fsynced, or return other bits than were written. */
@NullMarked
package org.raftbroker.systemtests.disk;

import org.jspecify.annotations.NullMarked;

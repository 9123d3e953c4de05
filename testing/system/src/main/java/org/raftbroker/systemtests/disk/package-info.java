/** Disk fault injection: loss of data that was not fsynced, and bit flips. */
@NullMarked
package org.raftbroker.systemtests.disk;

import org.jspecify.annotations.NullMarked;

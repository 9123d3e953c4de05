/** Retention policies as the log and the store know them. Pure. */
@NullMarked
package org.raftbroker.retention;

import org.jspecify.annotations.NullMarked;

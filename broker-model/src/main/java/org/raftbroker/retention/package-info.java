/** The replicated state of retention policies. Free of side effects. */
@NullMarked
package org.raftbroker.retention;

import org.jspecify.annotations.NullMarked;

/** Workers in processes of their own, what they record, and the checker of these records. */
@NullMarked
package org.raftbroker.systemtests.workers;

import org.jspecify.annotations.NullMarked;

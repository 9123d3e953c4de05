/**
 * Groups as the log and the store know them: their settings, how far they have come in each
 * subject, and the steps that change this. Pure. Workers and leases are not here: only a leader's
 * memory has them.
 */
@NullMarked
package org.raftbroker.group;

import org.jspecify.annotations.NullMarked;

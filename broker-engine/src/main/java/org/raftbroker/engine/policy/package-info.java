/** Who may do what, and how much: keys, permissions and tenants as values. No I/O and no clock. */
@NullMarked
package org.raftbroker.engine.policy;

import org.jspecify.annotations.NullMarked;

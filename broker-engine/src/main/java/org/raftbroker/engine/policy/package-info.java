/** The access policy: keys, permissions and tenants as values. No I/O and no clock. */
@NullMarked
package org.raftbroker.engine.policy;

import org.jspecify.annotations.NullMarked;

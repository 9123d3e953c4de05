/** Tenant usage tracking and quota enforcement. */
@NullMarked
package org.raftbroker.engine.quota;

import org.jspecify.annotations.NullMarked;

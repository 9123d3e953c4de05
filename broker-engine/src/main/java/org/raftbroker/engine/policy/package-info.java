/**
 * Value types for the access policy: keys, permissions and tenants. This package performs no I/O
 * and reads no clock.
 */
@NullMarked
package org.raftbroker.engine.policy;

import org.jspecify.annotations.NullMarked;

/**
 * Real Cassandra and PostgreSQL servers as processes on this machine, for tests and for a cluster
 * on a developer's machine. Does not depend on the broker.
 */
@NullMarked
package org.raftbroker.localservers;

import org.jspecify.annotations.NullMarked;

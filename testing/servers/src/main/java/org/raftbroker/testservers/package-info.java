/**
 * Cassandra and PostgreSQL servers for tests, as local processes or containers. Does not depend on
 * the broker.
 */
@NullMarked
package org.raftbroker.testservers;

import org.jspecify.annotations.NullMarked;

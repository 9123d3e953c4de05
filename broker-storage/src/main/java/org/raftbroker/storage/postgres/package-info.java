/**
 * The catalog in PostgreSQL. The only package that imports the driver, the pool and Flyway. Stores
 * the recorded progress, but does not know which node archives, or when.
 */
@NullMarked
package org.raftbroker.storage.postgres;

import org.jspecify.annotations.NullMarked;

/**
 * Types shared by Raft and the stores: value types for shard state and log entry changes, and
 * interfaces for reading that state. Also defines the interfaces to the shared archive and catalog.
 * Depends on the domain model, but not on Raft or a database driver.
 */
@NullMarked
package org.raftbroker.storage;

import org.jspecify.annotations.NullMarked;

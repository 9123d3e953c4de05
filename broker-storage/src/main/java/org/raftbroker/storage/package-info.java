/**
 * Types shared by Raft and the stores: a shard's state and the changes of one entry as values, and
 * the interfaces that read the state; also the archive and the catalog that all nodes share.
 * Depends on the domain model, but not on Raft or a database driver.
 */
@NullMarked
package org.raftbroker.storage;

import org.jspecify.annotations.NullMarked;

/**
 * Moves stored messages to the shared archive, and initializes new shards so that no archived ID is
 * reused. Depends on the archive and catalog interfaces, but not on a database driver.
 */
@NullMarked
package org.raftbroker.raft.archive;

import org.jspecify.annotations.NullMarked;

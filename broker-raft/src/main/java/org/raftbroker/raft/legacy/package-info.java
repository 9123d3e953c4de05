/** The rules of earlier feature levels, which only upgraded clusters and old backups need. */
@NullMarked
package org.raftbroker.raft.legacy;

import org.jspecify.annotations.NullMarked;

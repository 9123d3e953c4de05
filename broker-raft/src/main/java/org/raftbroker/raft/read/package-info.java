/**
 * The read path, from a fetch or a subscription on any node to a stored message. {@link ReadRouter}
 * is its entry point.
 *
 * <ol>
 *   <li>{@link ReadRouter} chooses the {@link LocalReplica} if that is serving. Otherwise, or if it
 *       fails, {@link OtherReplicas} sends the query to the {@code LocalReplica} of another node.
 *   <li>{@link LocalReplica} reads the store, from memory or through {@link DiskReads}.
 *   <li>If the read needs the latest state, for example because its ID is above the local head, it
 *       waits for a {@link ReadBarrier}, and then reads the store again.
 *   <li>If the message was evicted, {@link ArchiveReads} fetches it from the archive, through the
 *       {@link ReadAheadCache} for a range.
 * </ol>
 *
 * <p>A read never writes to the Raft log, and any replica can serve it.
 */
@NullMarked
package org.raftbroker.raft.read;

import org.jspecify.annotations.NullMarked;

/**
 * The entry point for replication. {@link Shards} maps a subject to its {@link Shard}, and {@link
 * ReplicatedShard} connects that shard's two paths:
 *
 * <ul>
 *   <li>A publish passes through {@code raft.write} into the Raft log. On every replica, {@code
 *       raft.apply} then assigns the IDs and decides what is stored, and the {@link ApplyListener}
 *       hears of the new messages.
 *   <li>A fetch passes through {@code raft.read} to the local store, another replica or the
 *       archive.
 * </ul>
 *
 * <p>Both paths know Raft only through the interfaces in {@code raft.consensus}, which {@code
 * raft.ratis} implements.
 */
@NullMarked
package org.raftbroker.raft;

import org.jspecify.annotations.NullMarked;

/**
 * The write path, from a publish on any node to an entry in the leader's Raft log. {@link
 * ShardWriter} is its entry point.
 *
 * <ol>
 *   <li>{@link Admission} rejects a write that the shard cannot accept now. It learns of the
 *       leader's full disks from background probes.
 *   <li>{@link GroupCommit} collects the node's {@link Request}s in a {@link RequestQueue}, and
 *       sends them as numbered submissions, which it retries until they are applied.
 *   <li>{@link LeaderSearch} locates the leader. If that is another node, the {@link Forwarder}
 *       carries the submission there, and it arrives as one of the {@link ForwardedSubmissions}.
 *   <li>On the leader, {@link EntryQueue} combines the submissions of all nodes into one entry,
 *       within an {@link ApplyCost} budget, and appends it to the log.
 *   <li>Once a majority has fsynced the entry, {@code raft.apply} assigns the IDs, which return
 *       along the same path.
 * </ol>
 *
 * <p>{@link PublishFence} keeps a client's order across failures, and {@link SplitHandOff} keeps it
 * across splits.
 */
@NullMarked
package org.raftbroker.raft.write;

import org.jspecify.annotations.NullMarked;

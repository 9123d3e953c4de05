package org.raftbroker.raft;

import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.storage.Archive;

/**
 * The archive that all nodes share, as a node's shards use it.
 *
 * @param maxBacklogBytes maximum total size of unarchived frames across all shards; a shard that
 *     reaches its share stops assigning IDs
 */
public record SharedArchive(Archive archive, long maxBacklogBytes, ReadAheadCache readAhead) {}

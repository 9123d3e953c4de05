package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.BackupSource.EncodedEntry;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * This node's first replicas in a new cluster, made of an earlier cluster's checkpoints and log. A
 * split in that log is repeated, so the new shard's replica is made where its parent's is. One
 * thread; blocks.
 */
public final class StagedShards implements AutoCloseable {
  private final DataDirectory data;
  private final RocksStores stores;
  private final Layout atCheckpoints;
  private final Map<Integer, StagedReplica> here = new TreeMap<>();

  // Of all shards, including those of other nodes.
  private final Map<Integer, HashRange> ranges = new TreeMap<>();
  private final Set<Integer> atEnd = new HashSet<>();

  StagedShards(DataDirectory data, RocksStores stores, Layout atCheckpoints) {
    this.data = data;
    this.stores = stores;
    this.atCheckpoints = atCheckpoints;
    IntStream.range(0, atCheckpoints.count())
        .forEach(shard -> ranges.put(shard, atCheckpoints.range(shard)));
  }

  /**
   * Begins a replica with a checkpoint, or a closed store, on the data directory's disk.
   *
   * @return the index of its last entry
   */
  public long add(int shard, Path checkpoint) throws IOException {
    StagedReplica replica = StagedReplica.of(data, stores, shard, checkpoint);
    here.put(shard, replica);
    return replica.store.appliedIndex();
  }

  /**
   * Takes the next entry of any shard, unless it or an earlier one of that shard is later than
   * {@code untilMillis}.
   */
  public void apply(int shard, EncodedEntry encoded, long untilMillis) throws IOException {
    HashRange range = ranges.get(shard); // none if its split is too late
    // The time first: a later entry may have a feature level that this program cannot decode.
    if (range == null || atEnd.contains(shard) || timeMillis(encoded) > untilMillis) {
      atEnd.add(shard);
      return;
    }
    Entry entry =
        CommandCodec.decodeEntry(
            encoded.term(), encoded.index(), encoded.content().asReadOnlyByteBuffer());
    StagedReplica replica = here.get(shard);
    if (entry.split(range) != null) {
      ranges.put(shard, range.kept());
      ranges.put(range.child().number(), range.child());
      if (replica != null) {
        here.put(
            range.child().number(), StagedReplica.splitFrom(data, stores, replica.store, entry));
      }
    }
    if (replica != null) {
      replica.apply(entry);
    }
  }

  static long timeMillis(EncodedEntry entry) throws IOException {
    return CommandCodec.leaderTimeMillis(entry.content().asReadOnlyByteBuffer());
  }

  /** Returns the layout after the entries so far. */
  public Layout layout() {
    return atCheckpoints.atLeast(ranges.size());
  }

  /**
   * Skips ids, pauses all groups, and completes the replicas.
   *
   * @param newMap turns the earlier cluster's map into the new one's
   * @throws IOException also if the shards would not have each subject exactly once
   */
  public void finish(UnaryOperator<ClusterMap> newMap) throws IOException {
    for (int shard = 0; shard < ranges.size(); shard++) {
      HashRange expected = layout().range(shard);
      StagedReplica replica = here.get(shard);
      HashRange stored = replica == null ? expected : replica.store.reader().split().range();
      boolean wasNeverSplit =
          stored.equals(HashRange.ALL) && expected.modulus() == layout().first();
      if (!expected.equals(ranges.get(shard)) || !(wasNeverSplit || expected.equals(stored))) {
        throw new IOException(
            "the copy of shard %s does not fit the others, because a split was in progress; use another survivor, or restore another time"
                .formatted(shard));
      }
    }
    for (StagedReplica replica : here.values()) {
      replica.finish(newMap);
    }
  }

  @Override
  public void close() throws IOException {
    for (StagedReplica replica : here.values()) {
      replica.close();
    }
  }
}

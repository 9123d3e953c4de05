package org.raftbroker.raft.staging;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * This node's initial replicas in a new cluster, built from a previous cluster's checkpoints and
 * log. Splits in that log are replayed, so a child replica is created on the same node as its
 * parent. Not thread-safe; blocks.
 */
public final class StagedShards implements AutoCloseable {
  private final DataDirectory data;
  private final RocksStores stores;
  private final LogFormat format;
  private final Layout atCheckpoints;
  private final Map<Integer, StagedReplica> here = new TreeMap<>();

  // The hash ranges of all shards, including shards on other nodes.
  private final Map<Integer, HashRange> ranges = new TreeMap<>();
  private final Set<Integer> atEnd = new HashSet<>();
  // Maps each shard that has not been split off yet to its ancestor. The ancestor's log is replayed
  // into the shard's replica up to the split.
  private final Map<Integer, Integer> ancestors = new TreeMap<>();

  public StagedShards(
      DataDirectory data, RocksStores stores, LogFormat format, Layout atCheckpoints) {
    this.data = data;
    this.stores = stores;
    this.format = format;
    this.atCheckpoints = atCheckpoints;
    IntStream.range(0, atCheckpoints.count())
        .forEach(shard -> ranges.put(shard, atCheckpoints.range(shard)));
  }

  /**
   * Stages a replica from a checkpoint or a closed store, which must be on the same disk as the
   * data directory.
   *
   * @return the index of the replica's last applied entry
   */
  public long add(int shard, Path checkpoint) throws IOException {
    StagedReplica replica = StagedReplica.of(data, stores, format, shard, checkpoint);
    here.put(shard, replica);
    return replica.store.appliedIndex();
  }

  /**
   * Stages a replica from its own shard's checkpoint, or from an ancestor's checkpoint taken before
   * a split.
   */
  public void addFrom(int ancestor, int shard, Path checkpoint) throws IOException {
    add(shard, checkpoint);
    if (ancestor != shard) {
      ancestors.put(shard, ancestor);
    }
  }

  /** Applies a shard's next entry to the replicas that have yet to be split from that shard. */
  public void applyToDescendants(int ancestor, EncodedEntry encoded, long untilMillis)
      throws IOException {
    for (int shard : List.copyOf(ancestors.keySet())) {
      if (!Objects.equals(ancestors.get(shard), ancestor)) {
        continue;
      }
      if (timeMillis(encoded) > untilMillis) {
        ancestors.remove(shard);
        atEnd.add(shard);
        continue;
      }
      StagedReplica replica = Objects.requireNonNull(here.get(shard));
      Entry entry = decode(encoded);
      SplitShard split = entry.split(replica.view().split().range());
      HashRange child = split == null ? null : split.range().child();
      if (child != null && shard % child.modulus() == child.number()) {
        replica.store.write(Applier.applyInChild(replica.view(), entry));
        ancestors.put(shard, child.number());
        ancestors.remove(shard, shard);
      } else {
        replica.apply(entry);
      }
    }
  }

  private static Entry decode(EncodedEntry encoded) throws IOException {
    return CommandCodec.decodeEntry(
        encoded.term(), encoded.index(), encoded.content().asReadOnlyByteBuffer());
  }

  /** Stages a replica with an empty store. */
  public StagedReplica addEmpty(int shard) throws IOException {
    StagedReplica replica = StagedReplica.empty(data, stores, format, shard);
    here.put(shard, replica);
    return replica;
  }

  /**
   * Returns a directory into which a checkpoint can be downloaded. The directory is kept until the
   * node's replicas have started.
   */
  public Path downloadDirectory(String name) throws IOException {
    return Files.createDirectories(data.staging().resolve(name));
  }

  /**
   * Applies a shard's next entry. Once an entry's timestamp exceeds {@code untilMillis}, that entry
   * and all later entries of the shard are ignored.
   */
  public void apply(int shard, EncodedEntry encoded, long untilMillis) throws IOException {
    // The range is null if the shard was created by a split after the cutoff time.
    HashRange range = ranges.get(shard);
    // Check the time first: a later entry may have a feature level that this binary cannot decode.
    if (range == null || atEnd.contains(shard) || timeMillis(encoded) > untilMillis) {
      atEnd.add(shard);
      return;
    }
    Entry entry = decode(encoded);
    StagedReplica replica = here.get(shard);
    if (entry.split(range) != null) {
      ranges.put(shard, range.kept());
      ranges.put(range.child().number(), range.child());
      if (replica != null) {
        here.put(
            range.child().number(),
            StagedReplica.splitFrom(data, stores, format, replica.store, entry));
      }
    }
    if (replica != null) {
      replica.apply(entry);
    }
  }

  private static long timeMillis(EncodedEntry entry) throws IOException {
    return CommandCodec.leaderTimeMillis(entry.content().asReadOnlyByteBuffer());
  }

  /** Returns the shard layout that results from the entries applied so far. */
  public Layout layout() {
    return atCheckpoints.atLeast(ranges.size());
  }

  /**
   * Returns this node's replicas, keyed by shard number. A store may still contain subjects outside
   * its shard's hash range.
   *
   * @throws IOException if the shards do not cover all subjects
   */
  public Map<Integer, StagedReplica> replicas() throws IOException {
    for (int shard = 0; shard < ranges.size(); shard++) {
      HashRange expected = layout().range(shard);
      StagedReplica replica = here.get(shard);
      if (!expected.equals(ranges.get(shard))
          || (replica != null && replica.view().split().range().modulus() > expected.modulus())) {
        throw new IOException(
            ("the copy of shard %s is inconsistent with the other shards because a split was in"
                    + " progress; recover from another surviving node, or restore to a different point"
                    + " in time")
                .formatted(shard));
      }
    }
    return Collections.unmodifiableMap(here);
  }

  @Override
  public void close() throws IOException {
    for (StagedReplica replica : here.values()) {
      replica.close();
    }
  }
}

package org.raftbroker.raft.ratis;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import org.raftbroker.group.Group;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.raft.placement.ClusterMapCodec;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * The first replica of a shard, made of a copy of another store: its parent's, or that of an
 * earlier cluster. The result is a snapshot without a log, which takes the replica's place when
 * that first starts. The same input gives the same content on every node. One thread; blocks.
 */
final class StagedReplica implements AutoCloseable {
  private final Path result;
  private final Path work;
  final RocksShardStore store;

  private interface Copy {
    void to(Path directory) throws IOException;
  }

  private StagedReplica(DataDirectory data, RocksStores stores, int shard, Copy copy)
      throws IOException {
    this.result = data.staged(shard);
    this.work = result.resolveSibling(shard + ".work");
    SnapshotDirectory.deleteTree(result);
    SnapshotDirectory.deleteTree(work);
    Files.createDirectories(work);
    Durable.sync(data.staging().resolve(".."));
    copy.to(work.resolve("store"));
    this.store = stores.open(work.resolve("store"));
  }

  /** Begins with a copy of a checkpoint, or of a closed store, on the data directory's disk. */
  static StagedReplica of(DataDirectory data, RocksStores stores, int shard, Path checkpoint)
      throws IOException {
    return new StagedReplica(data, stores, shard, copy -> stores.restore(checkpoint, copy));
  }

  /** Makes the new shard of an entry that splits a store, and is the next one for that store. */
  static StagedReplica splitFrom(
      DataDirectory data, RocksStores stores, RocksShardStore parent, Entry entry)
      throws IOException {
    SplitShard split = Objects.requireNonNull(entry.split(parent.view().split().range()));
    StagedReplica child =
        new StagedReplica(data, stores, split.range().child().number(), parent::checkpoint);
    try {
      child.store.write(Applier.applyInChild(child.store.view(), entry));
      return child;
    } catch (RuntimeException e) {
      child.close();
      throw e;
    }
  }

  void apply(Entry entry) {
    store.write(Applier.apply(store.view(), entry).changes());
  }

  /**
   * Skips ids, pauses all groups, and completes the replica.
   *
   * @param newMap turns the earlier cluster's map into the new one's, if this shard keeps it
   */
  void finish(UnaryOperator<ClusterMap> newMap) throws IOException {
    List<Command> commands = new ArrayList<>(List.of(new Command.SkipIds()));
    for (Group group : store.reader().groups("", Group.MAX_COUNT)) {
      commands.add(new Command.ReplaceGroup(group.name(), group.revision(), paused(group)));
    }
    VersionedMap map = store.reader().clusterMap();
    if (map.version() > 0 && store.reader().split().range().number() == 0) {
      ClusterMap earlier = ClusterMapCodec.decode(ByteString.copyFrom(map.content()));
      commands.add(
          new Command.ReplaceClusterMap(
              map.version(), ClusterMapCodec.encode(newMap.apply(earlier))));
    }
    apply(
        new Entry(
            Math.max(1, store.appliedTerm()),
            store.appliedIndex() + 1,
            0, // the log's time stays as it is
            commands.stream().map(one -> new Submission(Submission.NO_ORIGIN, 0, one)).toList()));
    writeSnapshot();
  }

  private static Group paused(Group group) {
    // The copies of a group in all shards must keep equal revisions, and none may become 0.
    long revision = group.revision() == -1 ? 1 : group.revision() + 1;
    return group.withSettings(group.settings().toBuilder().setPaused(true).build(), revision);
  }

  /** Completes the replica as it is. */
  void writeSnapshot() throws IOException {
    Path group = work.resolve("group");
    Path snapshots = Files.createDirectories(group.resolve("sm"));
    store.checkpoint(
        snapshots.resolve(SnapshotDirectory.name(store.appliedTerm(), store.appliedIndex())));
    Durable.sync(snapshots);
    TermRecord.writeForRatis(group, store.appliedTerm());
    Durable.sync(group);
    Files.move(group, result, StandardCopyOption.ATOMIC_MOVE);
    Durable.sync(result.resolve(".."));
  }

  @Override
  public void close() throws IOException {
    store.close();
    SnapshotDirectory.deleteTree(work);
  }
}

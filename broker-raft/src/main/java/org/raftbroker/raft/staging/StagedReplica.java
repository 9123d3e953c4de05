package org.raftbroker.raft.staging;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * A shard's initial replica, built from a copy of its parent's store or of a previous cluster's
 * store. The result is a snapshot without a log, which is moved into place when the replica first
 * starts. The same input produces the same content on every node. Not thread-safe; blocks.
 */
public final class StagedReplica implements AutoCloseable {
  private final LogFormat format;
  private final Path result;
  private final Path work;
  final RocksShardStore store;

  private interface Copy {
    void to(Path directory) throws IOException;
  }

  private StagedReplica(
      DataDirectory data, RocksStores stores, LogFormat format, int shard, Copy copy)
      throws IOException {
    this.format = format;
    this.result = data.staged(shard);
    this.work = result.resolveSibling(shard + ".work");
    DurableFiles.deleteTree(result);
    DurableFiles.deleteTree(work);
    Files.createDirectories(work);
    DurableFiles.sync(data.staging().resolve(".."));
    copy.to(work.resolve("store"));
    this.store = stores.open(work.resolve("store"));
  }

  /**
   * Stages a replica by copying a checkpoint or a closed store. The source must be on the same disk
   * as the data directory.
   */
  static StagedReplica of(
      DataDirectory data, RocksStores stores, LogFormat format, int shard, Path checkpoint)
      throws IOException {
    return new StagedReplica(data, stores, format, shard, copy -> stores.restore(checkpoint, copy));
  }

  static StagedReplica empty(DataDirectory data, RocksStores stores, LogFormat format, int shard)
      throws IOException {
    return new StagedReplica(data, stores, format, shard, directory -> {});
  }

  /**
   * Stages the child replica that a split entry creates. The entry must be the next entry to apply
   * to the parent's store.
   */
  static StagedReplica splitFrom(
      DataDirectory data, RocksStores stores, LogFormat format, RocksShardStore parent, Entry entry)
      throws IOException {
    SplitShard split = Objects.requireNonNull(entry.split(parent.view().split().range()));
    StagedReplica child =
        new StagedReplica(data, stores, format, split.range().child().number(), parent::checkpoint);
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

  /** Applies a command directly, bypassing the log. The log time does not change. */
  public void apply(Command command) {
    apply(
        new Entry(
            term(),
            store.appliedIndex() + 1,
            0,
            List.of(new Submission(Submission.NO_ORIGIN, 0, command))));
  }

  /** Writes the changes computed by a recovery rule. */
  public void write(Function<RecoveryRules, Changes> rule) {
    store.write(rule.apply(new RecoveryRules(store.view(), term(), store.appliedIndex() + 1)));
  }

  /** Returns a path for temporary data, which {@link #close} deletes. */
  public Path scratchFile() {
    return work.resolve("scratch");
  }

  public ShardView view() {
    return store.view();
  }

  public ShardReader reader() {
    return store.reader();
  }

  private long term() {
    return Math.max(1, store.appliedTerm());
  }

  /** Completes the replica by writing its current state as a snapshot. */
  public void writeSnapshot() throws IOException {
    Path group = work.resolve("group");
    format.writeSnapshot(group, store);
    Files.move(group, result, StandardCopyOption.ATOMIC_MOVE);
    DurableFiles.sync(result.resolve(".."));
  }

  @Override
  public void close() throws IOException {
    store.close();
    DurableFiles.deleteTree(work);
  }
}

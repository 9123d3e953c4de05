package org.raftbroker.server;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * An unreplicated, temporary shard for the {@link WarmUp}. It has the real group commit, codec,
 * rules and store, but no Raft log. Thread-safe.
 */
final class ScratchShard implements ReplicatedLog, RaftReplica, AutoCloseable {
  private static final long TERM = 1;

  private final String selfId;
  private final Path directory;
  private final RocksShardStore store;
  private final Scheduler thread;

  /** Creates an empty store, replacing any files that a crash left in the directory. */
  ScratchShard(String selfId, RocksStores stores, Path directory) throws IOException {
    this.selfId = selfId;
    this.directory = directory;
    DurableFiles.deleteTree(directory);
    store = stores.open(directory);
    thread = SystemScheduler.create("warm-up", 1);
  }

  /** Returns a layout in which this shard has all subjects. Call once. */
  Shards start(Peers peers, CommitObserver observer) {
    apply(
        List.of(
            new Submission(Submission.NO_ORIGIN, 0, Command.raiseLevel(FeatureLevel.supported()))));
    var context =
        new ReplicatedShard.Context(
            selfId,
            GroupCommitConfig.DEFAULT,
            peers,
            observer,
            thread,
            thread,
            System::currentTimeMillis,
            Integer.MAX_VALUE,
            null,
            shard -> List.of(selfId));
    return new ReplicatedShards(
        Layout.of(1), number -> new ReplicatedShard(number, this, store.reader(), this, context));
  }

  @Override
  public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
    return CompletableFuture.supplyAsync(() -> apply(submissions), thread);
  }

  private synchronized List<Outcome> apply(List<Submission> submissions) {
    byte[] bytes = CommandCodec.encodeEntry(System.currentTimeMillis(), submissions);
    Entry entry = CommandCodec.decodeEntry(TERM, store.appliedIndex() + 1, ByteBuffer.wrap(bytes));
    Applied applied = Applier.apply(store.view(), entry);
    store.write(applied.changes());
    return applied.outcomes();
  }

  @Override
  public boolean leads() {
    return true;
  }

  @Override
  public String leaderId() {
    return selfId;
  }

  @Override
  public long leaderlessMillis() {
    return 0;
  }

  @Override
  public RaftState raftState() {
    return new RaftState(TERM, true, store.appliedIndex(), Set.of(selfId), Set.of());
  }

  @Override
  public CompletableFuture<Void> applied(long index) {
    return CompletableFuture.completedFuture(null);
  }

  @Override
  public @Nullable String problem() {
    return null;
  }

  @Override
  public boolean serves() {
    return true;
  }

  @Override
  public ReplicaStatus status() {
    return ReplicaStatus.absent(0, null);
  }

  @Override
  public @Nullable String impairment() {
    return null;
  }

  @Override
  public @Nullable BrokerException diskFull() {
    return null;
  }

  @Override
  public boolean isNearlyFull() {
    return false;
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return CompletableFuture.failedFuture(
        new BrokerException(Reason.TRANSFER_FAILED, "the shard has only one replica"));
  }

  /** Deletes the store. */
  @Override
  public synchronized void close() throws IOException {
    thread.close();
    store.close();
    DurableFiles.deleteTree(directory);
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.impl.CommitSignal;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.ratis.SnapshotDirectory.Snapshot;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.StoreDirectory;
import org.raftbroker.raft.staging.ReplicaCloner;
import org.raftbroker.raft.transfer.SnapshotLeases;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies committed entries to a replica's store, one at a time: it decodes the entry, computes the
 * changes ({@link Applier}), writes them and notifies the listener. Any failure takes the replica
 * out of service, because it could serve wrong data afterwards.
 *
 * <p>Entries are applied on one thread, Ratis' updater for the group, which also loads snapshots.
 * Snapshots are taken on another thread, because their duration grows with the store size.
 */
final class ShardStateMachine extends BaseStateMachine {
  private static final Logger log = LoggerFactory.getLogger(ShardStateMachine.class);

  /**
   * Maximum size of the pre-snapshot log that Ratis reads at startup. The rest moves to the {@link
   * RetainedLog}.
   */
  private static final long KEPT_AT_START_BYTES = 64L << 20;

  final RatisReplica replica;
  private final RocksStores stores;
  private final StoreDirectory home;
  private final ReplicaCloner splits;
  private final ApplyListener listener;
  private volatile boolean stopped; // set after a failure or on close
  private boolean hasOwnCommitSignal; // confined to the apply thread
  private boolean skipsEntries; // confined to the apply thread
  final SnapshotDirectory snapshots;

  // Written on the apply thread, read by the thread that decides when to take a snapshot.
  final AtomicLong bytesSinceSnapshot = new AtomicLong();
  final AtomicLong entriesSinceSnapshot = new AtomicLong();

  /**
   * Whether an entry is being applied. The applied index does not show this, because it advances
   * shortly before the work is finished.
   */
  volatile boolean isApplying;

  /**
   * The last entry of the snapshot from which the replica started, or null. The log of a new shard
   * begins after it, and a follower that starts from the same snapshot needs its term.
   */
  volatile @Nullable TermIndex loadedEntry;

  /**
   * Held while a snapshot is taken, to prevent the store and the snapshot directory from being
   * replaced.
   */
  private final Object snapshotLock = new Object();

  ShardStateMachine(RatisReplica replica, ApplyListener listener) {
    this.replica = replica;
    this.stores = replica.host.stores();
    this.home = replica.host.data().store(replica.number());
    this.splits = replica.host.splits();
    this.listener = listener;
    this.snapshots = new SnapshotDirectory(new SnapshotLeases(replica.host.timer()::nanoTime));
  }

  @Override
  public void initialize(RaftServer server, RaftGroupId groupId, RaftStorage storage)
      throws IOException {
    super.initialize(server, groupId, storage);
    getLifeCycle()
        .startAndTransition(
            () -> {
              snapshots.init(storage);
              load();
            },
            IOException.class);
  }

  /** Opens the store, or restores it from the latest snapshot if that is newer. */
  private void load() throws IOException {
    home.dropOld();
    RocksShardStore store = newestStore();
    use(store);
    replica.logFiles.requireComplete(snapshotIndex(), store.appliedIndex());
    // Take a snapshot now to reduce memory usage. Ratis loads all entries after the latest
    // snapshot, and caches them until it rolls the log segment. With a new snapshot, it loads only
    // the entries that are not in the store yet.
    if (store.appliedIndex() > snapshotIndex()) {
      publishSnapshot(store);
    }
    replica.logFiles.dropIfBehind(snapshotIndex());
    replica.logFiles.shorten(snapshotIndex(), KEPT_AT_START_BYTES, replica.retained);
    SnapshotInfo snapshot = snapshots.getLatestSnapshot();
    if (snapshot != null) {
      // Ratis replays the entries after the snapshot. Entries that are already in the store are
      // skipped.
      setLastAppliedTermIndex(snapshot.getTermIndex());
    }
    replica.progress.reached(snapshotIndex());
    // Notify the listener, because after a replica restart, subscriptions may be waiting for
    // messages that are already in the store.
    listener.onSkippedAhead(replica.number());
  }

  private void use(RocksShardStore store) {
    splits.learn(store.reader().split().range());
    replica.reader().use(store);
  }

  private RocksShardStore newestStore() throws IOException {
    Snapshot snapshot = snapshots.getLatestSnapshot();
    if (snapshot == null) {
      return stores.open(home.current());
    }
    loadedEntry = snapshot.getTermIndex();
    if (stores.exists(home.current())) {
      RocksShardStore store = stores.open(home.current());
      if (store.appliedIndex() >= snapshot.getIndex()) {
        return store;
      }
      store.close();
    }
    RocksShardStore store = restored(snapshot.path);
    home.dropOld();
    return store;
  }

  private RocksShardStore restored(Path snapshot) throws IOException {
    Path next = home.next();
    stores.restore(snapshot, next);
    RocksShardStore store = stores.open(next);
    log.atInfo()
        .addKeyValue("shard", replica.number())
        .addKeyValue("snapshot", snapshot.getFileName())
        .log("store restored from snapshot");
    return store;
  }

  @Override
  public StateMachineStorage getStateMachineStorage() {
    return snapshots;
  }

  @Override
  public CompletableFuture<Message> query(Message request) {
    return CompletableFuture.completedFuture(Message.EMPTY);
  }

  /**
   * Accepts only entries proposed by this process, so that remote callers cannot write to the log
   * through the Raft port.
   */
  @Override
  public TransactionContext startTransaction(RaftClientRequest request) throws IOException {
    TransactionContext transaction = super.startTransaction(request);
    if (!(request.getMessage() instanceof Proposal)) {
      transaction.setException(new IOException("only the broker may write to its Raft log"));
    }
    return transaction;
  }

  /**
   * Returns the Ratis division, or null once the replica is being removed. Such a replica still
   * applies committed entries, and Ratis would retry forever if applying an entry threw an
   * exception.
   */
  private RaftServer.@Nullable Division division() {
    try {
      return getServer().join().getDivision(getGroupId());
    } catch (GroupMismatchException e) {
      return null;
    } catch (IOException e) {
      throw new UncheckedIOException("Ratis cannot find the replica of this state machine", e);
    }
  }

  /** Makes a membership change durable before any later entry is written to the store. */
  @Override
  public void notifyConfigurationChanged(long term, long index, RaftConfigurationProto members) {
    try {
      snapshots.syncMembers();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot record the shard membership", e);
    }
  }

  /** Records the term before a new leader sends its first entry. */
  @Override
  public void notifyLeaderChanged(RaftGroupMemberId self, RaftPeerId leader) {
    RaftServer.Division division = self.getPeerId().equals(leader) ? division() : null;
    if (division != null) {
      try {
        replica.term.atLeast(division.getInfo().getCurrentTerm());
      } catch (IOException e) {
        throw new UncheckedIOException("cannot record this replica's leader term", e);
      }
    }
  }

  @Override
  public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
    if (skipsEntries) {
      return CompletableFuture.completedFuture(Message.EMPTY);
    }
    LogEntryProto logEntry = transaction.getLogEntry();
    isApplying = true;
    try {
      replaceCommitSignalOnce();
      Message reply = apply(logEntry, transaction);
      // Count the entry last, so that any snapshot that resets the counters contains it.
      entriesSinceSnapshot.incrementAndGet();
      bytesSinceSnapshot.addAndGet(logEntry.getStateMachineLogEntry().getLogData().size());
      return CompletableFuture.completedFuture(reply);
    } catch (RuntimeException | Error e) {
      fail("log entry " + logEntry.getIndex() + " cannot be applied", e);
      if (replica.group.exists() && !replica.group.isClosed()) {
        throw e; // makes Ratis close the group
      }
      // Ratis is already closing the group. It waits for this thread to pass all committed entries,
      // which would never happen after an exception. The log keeps the skipped entries.
      skipsEntries = true;
      return CompletableFuture.failedFuture(e);
    } finally {
      isApplying = false;
    }
  }

  private void replaceCommitSignalOnce() {
    RaftServer.Division division = hasOwnCommitSignal ? null : division();
    if (division != null) {
      CommitSignal.install(division);
      hasOwnCommitSignal = true;
    }
  }

  private Message apply(LogEntryProto logEntry, TransactionContext transaction) {
    RocksShardStore store = replica.reader().store();
    if (store == null) {
      throw new IllegalStateException("the store is closed");
    }
    long index = logEntry.getIndex();
    if (index <= store.appliedIndex()) {
      updateLastAppliedTermIndex(logEntry.getTerm(), index);
      return Message.EMPTY; // replayed after a restart
    }
    Entry entry = entry(logEntry, transaction);
    SplitShard split = entry.split(store.view().split().range());
    if (split != null) {
      splits.makeChild(replica.number(), store, entry, split);
    }
    Applied applied = Applier.apply(store.view(), entry);
    store.write(applied.changes());
    updateLastAppliedTermIndex(logEntry.getTerm(), index);
    replica.expiry().onApplied(applied.changes());
    listener.onApplied(replica.number(), applied.changes().messages());
    listener.onChanged(replica.number(), applied.changes());
    return new Outcomes(applied.outcomes());
  }

  /**
   * Records the applied index. Called by Ratis for its internal entries, and by {@link #apply} for
   * broker entries.
   */
  @Override
  protected boolean updateLastAppliedTermIndex(TermIndex applied) {
    if (skipsEntries) {
      return false;
    }
    boolean isNew = super.updateLastAppliedTermIndex(applied);
    replica.progress.reached(applied.getIndex());
    return isNew;
  }

  private static Entry entry(LogEntryProto logEntry, TransactionContext transaction) {
    RaftClientRequest request = transaction.getClientRequest();
    if (request != null && request.getMessage() instanceof Proposal proposal) {
      return new Entry(
          logEntry.getTerm(),
          logEntry.getIndex(),
          proposal.leaderTimeMillis(),
          proposal.submissions());
    }
    return CommandCodec.decodeEntry(
        logEntry.getTerm(),
        logEntry.getIndex(),
        EntryMask.show(logEntry.getStateMachineLogEntry().getLogData().toByteArray()));
  }

  private void fail(String what, Throwable cause) {
    stopped = true;
    replica.outOfService(what, cause);
  }

  @Override
  public void notifyLogFailed(Throwable cause, LogEntryProto failedEntry) {
    fail("the Raft log cannot be written", cause);
  }

  long snapshotIndex() {
    SnapshotInfo snapshot = snapshots.getLatestSnapshot();
    return snapshot == null ? RaftLog.INVALID_LOG_INDEX : snapshot.getIndex();
  }

  /**
   * Takes a snapshot, even at the same index as the previous snapshot. Blocks, but entries continue
   * to be applied.
   */
  void snapshot() throws IOException {
    synchronized (snapshotLock) {
      RocksShardStore store = replica.reader().store();
      if (store == null || !isRunning()) {
        return;
      }
      entriesSinceSnapshot.set(0);
      bytesSinceSnapshot.set(0);
      if (store.appliedIndex() >= Math.max(0, snapshotIndex())) {
        publishSnapshot(store);
      }
    }
  }

  private boolean isRunning() {
    return !stopped && getLifeCycleState() == LifeCycle.State.RUNNING;
  }

  /** See {@link SnapshotDirectory#deleteOld}. */
  void deleteOldSnapshots() throws IOException {
    synchronized (snapshotLock) {
      if (isRunning()) {
        snapshots.deleteOld();
      }
    }
  }

  /** Returns the size of the files that the latest snapshot references but the store does not. */
  long pinnedBytes() throws IOException {
    Snapshot latest = snapshots.getLatestSnapshot();
    Set<Path> used = new HashSet<>();
    replica.tables().forEach(table -> used.add(table.getFileName()));
    return latest == null
        ? 0
        : latest.getFiles().stream()
            .filter(file ->
                RocksStores.isTable(file.getPath()) && !used.contains(file.getPath().getFileName()))
            .mapToLong(FileInfo::getFileSize)
            .sum();
  }

  /** Publishes a snapshot, unless other replicas may still need a split entry from the log. */
  private void publishSnapshot(RocksShardStore store) throws IOException {
    if (!store.reader().split().isConfirmed()) {
      return;
    }
    Path unfinished = snapshots.makeRoom();
    store.checkpoint(unfinished);
    if (!store.reader().split().isConfirmed()) {
      DurableFiles.deleteTree(unfinished); // the shard was split meanwhile
      return;
    }
    RocksStores.LastEntry last = stores.lastEntry(unfinished);
    snapshots.publish(TermIndex.valueOf(last.term(), last.index()));
    log.atInfo()
        .addKeyValue("shard", replica.number())
        .addKeyValue("index", last.index())
        .log("snapshot taken");
  }

  /**
   * Suspends snapshot creation. Ratis calls this method before it replaces the snapshot directory.
   */
  @Override
  public void pause() {
    synchronized (snapshotLock) {
      getLifeCycle().transition(LifeCycle.State.PAUSING);
      getLifeCycle().transition(LifeCycle.State.PAUSED);
    }
  }

  /**
   * Loads a snapshot received from the leader. It replaces the local state even if the local state
   * is newer.
   */
  @Override
  public void reinitialize() throws IOException {
    try {
      RocksShardStore before = replica.reader().store();
      snapshots.takeOverInstalled();
      Snapshot installed = snapshots.getLatestSnapshot();
      if (installed == null) {
        throw new IOException("the installed snapshot is missing");
      }

      use(restored(installed.path));
      loadedEntry = installed.getTermIndex();
      if (before != null) {
        before.close();
        home.dropOld();
      }
      setLastAppliedTermIndex(installed.getTermIndex());
      replica.progress.reached(installed.getIndex());
      listener.onSkippedAhead(replica.number());
      // Change the lifecycle state last, because Ratis fails to load another snapshot that arrives
      // between this call and Ratis' own state transition.
      getLifeCycle().startAndTransition(() -> {}, IOException.class);
    } catch (IOException | RuntimeException e) {
      fail("the installed snapshot cannot be loaded", e);
      throw e;
    }
  }

  @Override
  public void close() {
    synchronized (snapshotLock) {
      stopped = true;
    }
    RocksShardStore store = replica.reader().store();
    replica.reader().use(null);
    if (store != null) {
      store.close();
    }
  }
}

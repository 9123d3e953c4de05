package org.raftbroker.raft.control;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.backup.BackupReplica;
import org.raftbroker.raft.backup.LogReaders;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.replica.BootstrapRecord;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.Quarantine;
import org.raftbroker.raft.replica.ReplicaFiles;
import org.raftbroker.raft.replica.ReplicaHealth;
import org.raftbroker.raft.replica.Scrubber;
import org.raftbroker.raft.replica.StoreDirectory;
import org.raftbroker.raft.retention.ExpiryTask;
import org.raftbroker.raft.staging.ReplicaCloner;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.rocksdb.GuardedReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts, rebuilds and deletes the local replica of a shard, whose state is in a {@link
 * ReplicaLifecycle}. The Raft adapter's subclass provides the log and the state machine.
 * Thread-safe, except that only one thread at a time may start, move or delete the replica.
 */
public abstract class ManagedReplica
    implements ControlledReplica,
        RaftReplica,
        ReplicaHealth.Replica,
        Scrubber.Replica,
        BackupReplica {
  private static final Logger logger = LoggerFactory.getLogger(ManagedReplica.class);

  private final int number;
  private final RocksStores stores;
  private final StoreDirectory home;
  private final ReplicaLifecycle lifecycle;
  private final GuardedReader reader;
  private final ReplicaHealth health;
  private final ReplicaCloner splits;
  private final ExpiryTask expiry = new ExpiryTask();
  protected final DataDirectory data;
  protected final Path logDirectory;
  private final RaftMember raft;
  private final Voters voters;
  private final ReplicaFiles files;
  private final BootstrapRecord bootstrap;
  private final LogReaders logReaders;

  protected volatile @Nullable ApplyListener listener;

  /**
   * The resources that all replicas of a node share.
   *
   * @param stallMillis the time without progress after which a replica counts as stalled
   */
  public record Host(
      String selfId,
      DataDirectory data,
      RocksStores stores,
      ReplicaCloner splits,
      Scheduler timer,
      long stallMillis,
      CommitObserver observer) {}

  @SuppressWarnings(
      "this-escape") // the collaborators call no method of the subclass until the replica starts
  protected ManagedReplica(Host host, int number, RaftMember raft, Voters voters, String logName) {
    this.number = number;
    this.raft = raft;
    this.voters = voters;
    this.data = host.data;
    this.stores = host.stores;
    this.splits = host.splits;
    this.bootstrap = data.bootstrap();
    this.home = data.store(number);
    this.logDirectory = data.raft().resolve(logName);
    this.files = new ReplicaFiles(data, number, logDirectory);
    this.lifecycle = new ReplicaLifecycle(number, data.quarantine(number));
    this.reader = new GuardedReader(number, this::problem, this::damaged);
    this.logReaders = new LogReaders(host.timer::nanoTime);
    this.health =
        new ReplicaHealth(
            host.selfId,
            this,
            data.diskMonitor(),
            host.timer::nanoTime,
            host.stallMillis,
            LeadershipController.PERIOD_MILLIS);
  }

  /**
   * Starts the Raft member from the existing files, repairing them after a crash. If no voters are
   * given, it learns them from the leader.
   */
  protected abstract void startGroup(List<String> initialVoters) throws IOException;

  /** Closes the store, unless the Raft member has already closed it. */
  protected abstract void close();

  /** Releases the state machine of a deleted replica. */
  protected abstract void forgetStateMachine();

  /** Returns whether a failure shows that the replica's files are corrupt. */
  protected abstract boolean isDamage(Throwable failure);

  /** Waits until an entry has been applied. Returns false after the timeout. */
  protected abstract boolean awaitApplied(long index, long millis);

  /**
   * Takes a snapshot and purges the log if that is due.
   *
   * @param share this replica's share of the node's budgets
   * @param retainableBytes the disk space for log entries that only other replicas and backups need
   */
  protected abstract void limitLog(RaftConfig share, long retainableBytes) throws IOException;

  /** Returns the size of the log entries that are kept only for other replicas and backups. */
  protected abstract long retainedBytes();

  /** Reclaims some of the space that deleted messages occupy in the store. */
  protected abstract void compactStore(long nowMillis);

  /** See {@link RocksShardStore#erasedIndex}. Returns -1 while the store is closed. */
  public long erasedIndex() {
    RocksShardStore store = reader.store();
    return store == null ? -1 : store.erasedIndex();
  }

  /** Returns whether the replica is the leader and accepts entries. */
  public abstract boolean leads();

  /** Returns for how long the replica has known no leader. */
  public abstract long leaderlessMillis();

  @Override
  public ReplicaState state() {
    // Check this first, because it ends only after the replica has started.
    boolean isPending = splits.isAboutToClone(number) || isBootstrapping();
    ReplicaState state = lifecycle.status().state();
    if (state == ReplicaState.VOTER && raft.isClosed()) {
      return ReplicaState.FAILED; // Ratis does not report that it has closed a group
    }
    return isPending && (state == ReplicaState.ABSENT || state == ReplicaState.VOTER)
        ? ReplicaState.PENDING
        : state;
  }

  @Override
  public ObservedReplica observe() {
    ReplicaState state = state();
    return new ObservedReplica(
        state,
        isOnDisk(),
        isStarted(),
        raft.isRunning(),
        health.isHeldBack(),
        leads(),
        leaderlessMillis(),
        appliedIndex(),
        state.isRebuilding() ? files.logBytes() : 0,
        voterIds(),
        isLeader() ? raft.lagByFollower() : Map.of(),
        health.followersWithoutRoom(),
        health.shard());
  }

  /** Returns why the replica is out of service, or null if it is in service. */
  public @Nullable String problem() {
    return lifecycle.status().problem();
  }

  @Override
  public boolean isStarted() {
    return raft.exists() && !isOutOfService();
  }

  /** Sets the apply listener to use once a replica exists. */
  public void listen(ApplyListener observer) {
    this.listener = observer;
  }

  /**
   * Starts the local replica, if it exists. On failure, takes the replica out of service and
   * reports the cause.
   */
  public void start(ApplyListener observer) {
    listen(observer);
    try {
      if (isBootstrapping() && Files.exists(data.staged(number))) {
        files.takeStaged();
      }
      if (!lifecycle.resumeRebuild() && (isOnDisk() || isBootstrapping())) {
        lifecycle.startVoter();
        // Start with the initial voters. Any later membership change in the log overrides them.
        startGroup(bootstrap.firstVoters(number));
        bootstrap.started(number);
        observer.onReplicaChanged(number);
      }
    } catch (IOException | RuntimeException e) {
      outOfService("shard " + number + " cannot start", e);
      removeGroup();
    }
  }

  /** Returns whether the replica has any files. */
  public boolean isOnDisk() {
    return files.exist();
  }

  /** Returns whether this is one of the shard's initial replicas, and has not started yet. */
  boolean isBootstrapping() {
    return bootstrap.pending().contains(number);
  }

  /** Returns whether this node has a replica, including a corrupt replica or a learner. */
  public boolean isPresent() {
    return lifecycle.status().state() != ReplicaState.ABSENT;
  }

  /** Returns whether the replica is a learner that needs a full copy of the data. */
  public boolean isLearner() {
    return lifecycle.status().awaitsCopy();
  }

  /** Returns whether the replica has failed or has been closed by Ratis after an error. */
  boolean isOutOfService() {
    return problem() != null || raft.isClosed();
  }

  /** Returns whether the replica is intact but has not yet applied the split of the given range. */
  public boolean isBefore(HashRange split) {
    RocksShardStore store = reader.store();
    return store != null
        && isIntact()
        && store.reader().split().range().modulus() <= split.modulus();
  }

  /** Like {@link #isBefore}, but also true while a failed replica waits for its restart. */
  public boolean mayBeBefore(HashRange split) {
    RocksShardStore store = reader.store();
    ReplicaState state = lifecycle.status().state();
    if (state == ReplicaState.VOTER && store != null) {
      return store.reader().split().range().modulus() <= split.modulus();
    }
    return !state.isRebuilding() && isOnDisk();
  }

  @Override
  public Sample sample() {
    ShardHealth shard = health.check();
    boolean isFollowing =
        !isLeader() && serves() && raft.leaderId() != null && impairment() == null;
    return new Sample(shard, health.isStalled(), isFollowing, raft.committedIndex());
  }

  @Override
  public void signal(boolean wantsToLead, boolean suspendsHeartbeats) {
    health.setWantsToLead(wantsToLead);
    health.setHeartbeatsSuspended(suspendsHeartbeats);
  }

  @Override
  public void execute(ReplicaAction.Local step) throws IOException {
    switch (step) {
      case WAIT -> {}
      case CREATE -> create();
      case START_OVER -> lifecycle.advanceTo(Quarantine.Step.FOUND);
      case DEMOTE -> lifecycle.advanceTo(Quarantine.Step.LEFT);
      case DISCARD_FILES -> discardFiles();
      case START_LEARNER -> startLearner();
      case RESTART -> restart();
      case DELETE -> delete();
      case STEP_DOWN -> raft.stepDown();
    }
  }

  private void create() throws IOException {
    if (splits.skipCloning(number)) {
      lifecycle.create();
    }
  }

  @Override
  public void promoteAt(long index, Duration timeout) throws IOException {
    if (awaitApplied(index, timeout.toMillis()) && lifecycle.promote()) {
      reportServingState();
    }
  }

  /** Empties a replica that is not a voter. Corrupt files are preserved for analysis. */
  private void discardFiles() throws IOException {
    setAsideFiles(lifecycle.rebuildReason() == null ? null : data.quarantine(number).keptFiles());
    lifecycle.advanceTo(Quarantine.Step.REJOINING);
  }

  @Override
  public void reportServingState() {
    ApplyListener observer = listener;
    if (observer != null) {
      observer.onReplicaChanged(number);
    }
  }

  /** Deletes a replica that is no longer placed on this node and is not a voter. */
  private void delete() throws IOException {
    lifecycle.beginDeletion();
    reportServingState();
    setAsideFiles(null);
    forgetStateMachine();
    lifecycle.endDeletion();
  }

  @Override
  public void damaged(StoreException damage) {
    outOfService("shard " + number + " is corrupt", damage);
  }

  @Override
  public List<Path> tables() throws IOException {
    return hasUsableStore() ? stores.tables(home.current()) : List.of();
  }

  @Override
  public void verify(Path table) {
    try {
      stores.verify(table);
    } catch (StoreException e) {
      if (e.isDamage()) {
        damaged(e);
      }
      throw e;
    }
  }

  /** Takes the replica out of service after a fatal error. Thread-safe. */
  public void outOfService(String what, Throwable cause) {
    lifecycle.fail(what, cause);
    reportServingState();
    if (!isDamage(cause)) {
      return;
    }
    try {
      lifecycle.quarantine();
    } catch (IOException e) {
      logger
          .atError()
          .setCause(e)
          .addKeyValue("shard", number)
          .log("cannot write the quarantine marker");
    }
  }

  /**
   * Stops the replica and moves its files to {@code kept}, or deletes the files if {@code kept} is
   * null.
   */
  private void setAsideFiles(@Nullable Path kept) throws IOException {
    removeGroup();
    files.setAside(kept);
  }

  /**
   * Starts an empty replica, which receives its membership and data from the leader. Resumes an
   * earlier attempt that was interrupted by a crash.
   */
  private void startLearner() throws IOException {
    removeGroup();
    lifecycle.startLearner();
    try {
      startGroup(List.of());
    } catch (IOException | RuntimeException e) {
      outOfService("shard " + number + " cannot start an empty replica", e);
      removeGroup();
      throw e;
    }
  }

  /** Restarts the replica after a possibly transient failure, such as a full disk. */
  private void restart() {
    if (problem() == null) {
      logger
          .atWarn()
          .addKeyValue("shard", number)
          .log("Ratis closed the replica after an error; restarting it");
    }
    ApplyListener observer = listener;
    if (observer == null) {
      return;
    }
    removeGroup();
    lifecycle.reset();
    start(observer);
  }

  private void removeGroup() {
    raft.remove();
    close();
  }

  @Override
  public boolean serves() {
    return isIntact() && !health.yieldsLeadership();
  }

  /**
   * Returns whether the replica is running with intact data. It may still lag behind the leader.
   */
  @Override
  public boolean isIntact() {
    return reader.store() != null && lifecycle.status().state() == ReplicaState.VOTER;
  }

  /** Returns whether the replica applies entries to an undamaged store, as a voter or a learner. */
  public boolean hasUsableStore() {
    ReplicaLifecycle.Status status = lifecycle.status();
    return reader.store() != null
        && status.problem() == null
        && (status.state() == ReplicaState.VOTER || status.state() == ReplicaState.LEARNER);
  }

  @Override
  public @Nullable String impairment() {
    return health.impairment();
  }

  @Override
  public boolean isNearlyFull() {
    return health.isNearlyFull();
  }

  @Override
  public @Nullable BrokerException diskFull() {
    return isPresent() ? health.diskFull() : null;
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return raft.transferLeadership(toMemberId);
  }

  protected @Nullable String lagReason() {
    String impairment = health.impairment();
    return impairment == null ? lifecycle.rebuildReason() : "shard " + number + " " + impairment;
  }

  protected @Nullable String outOfServiceReason() {
    String why = problem();
    return why == null && raft.isClosed() ? "shard " + number + " was closed after an error" : why;
  }

  @Override
  public int number() {
    return number;
  }

  @Override
  public boolean isLeader() {
    return raft.isLeader();
  }

  @Override
  public List<String> voterIds() {
    return raft.voters();
  }

  @Override
  public @Nullable RocksShardStore store() {
    return reader.store();
  }

  @Override
  public HashRange range() {
    return reader.split().range();
  }

  @Override
  public LogReaders logReaders() {
    return logReaders;
  }

  public GuardedReader reader() {
    return reader;
  }

  public ReplicaHealth health() {
    return health;
  }

  public Voters voters() {
    return voters;
  }

  public ExpiryTask expiry() {
    return expiry;
  }
}

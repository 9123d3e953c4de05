package org.raftbroker.raft.control;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.RaftConfig;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.backup.BackupReplica;
import org.raftbroker.raft.backup.LogReaders;
import org.raftbroker.raft.replica.BootstrapRecord;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.Quarantine;
import org.raftbroker.raft.replica.ReplicaFiles;
import org.raftbroker.raft.replica.ReplicaHealth;
import org.raftbroker.raft.replica.ReplicaProblem;
import org.raftbroker.raft.replica.Scrubber;
import org.raftbroker.raft.replica.StoreDirectory;
import org.raftbroker.raft.retention.ExpiryTask;
import org.raftbroker.raft.staging.ReplicaCloner;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.rocksdb.GuardedReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lifecycle of the local replica of a shard, which may be absent. The Raft adapter's subclass
 * provides the log and the state machine. Thread-safe, except that only one thread at a time may
 * start, move or delete the replica.
 */
public abstract class ManagedReplica
    implements ControlledReplica,
        ReplicatedShard.Replica,
        ReplicaHealth.Replica,
        Scrubber.Replica,
        BackupReplica {
  private static final Logger logger = LoggerFactory.getLogger(ManagedReplica.class);

  public final int number;
  public final RocksStores stores;
  public final StoreDirectory home;
  public final ReplicaProblem problem;
  public final GuardedReader reader;
  public final ReplicaHealth health;
  public final ReplicaCloner splits;
  public final ExpiryTask removal = new ExpiryTask();
  protected final DataDirectory data;
  protected final Path logDirectory;
  private final RaftMember raft;
  final Voters voters;
  private final ReplicaFiles files;
  private final Quarantine quarantine;
  private final BootstrapRecord bootstrap;
  private final LogReaders logReaders = new LogReaders();

  protected volatile @Nullable ApplyListener listener;

  // The catch-up marker. Non-null while the replica is a learner and cannot serve requests yet.
  private volatile Quarantine.@Nullable Mark arrival;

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
      long stallMillis) {}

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
    this.problem = new ReplicaProblem(number);
    this.quarantine = data.quarantine(number);
    this.reader = new GuardedReader(number, problem::text, this::damaged);
    this.health =
        new ReplicaHealth(
            host.selfId,
            this,
            data.diskMonitor(),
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
   * Takes a snapshot and purges the log if that is due, given this replica's share of the budget.
   */
  protected abstract void limitLog(RaftConfig share) throws IOException;

  /** Reclaims some of the space that deleted messages occupy in the store. */
  protected abstract void compactStore();

  @Override
  public ReplicaState state() {
    Quarantine.Mark mark;
    try {
      mark = quarantine.mark();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    if (mark != null) {
      return switch (mark.step()) {
        case FOUND -> ReplicaState.QUARANTINED;
        case LEFT -> ReplicaState.DEMOTED;
        case REJOINING -> ReplicaState.LEARNER;
      };
    }
    if (isOutOfService()) {
      return ReplicaState.FAILED;
    }
    if (splits.isAboutToClone(number) || isBootstrapping()) {
      return ReplicaState.PENDING;
    }
    return isPresent() ? ReplicaState.VOTER : ReplicaState.ABSENT;
  }

  @Override
  public boolean isStarted() {
    return raft.exists() && !isOutOfService();
  }

  @Override
  public boolean isReplicating() {
    return raft.isRunning();
  }

  @Override
  public boolean isHeldBack() {
    return health.isHeldBack();
  }

  @Override
  public Map<String, Long> lagByFollower() {
    return raft.lagByFollower();
  }

  @Override
  public ShardHealth shardHealth() {
    return health.shard();
  }

  @Override
  public @Nullable RaftMembership queryGroup() {
    return voters.describe();
  }

  @Override
  public OptionalLong queryReplicaBytes(String memberId) {
    return voters.replicaBytes(memberId);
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
      Quarantine.Mark mark = quarantine.mark();
      if (mark != null) {
        arrival = mark;
        if (!mark.isNew()) {
          problem.report(String.valueOf(rebuilding()), null);
        }
      } else if (isOnDisk() || bootstrap.pending().contains(number)) {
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

  @Override
  public boolean isOnDisk() {
    return files.exist();
  }

  /** Returns whether this is one of the shard's initial replicas, and has not started yet. */
  boolean isBootstrapping() {
    return bootstrap.pending().contains(number);
  }

  /** Returns whether this node has a replica, including a corrupt replica or a learner. */
  public boolean isPresent() {
    return arrival != null || problem.text() != null || raft.exists();
  }

  /** Returns whether the replica is a learner that needs a full copy of the data. */
  public boolean isLearner() {
    return arrival != null;
  }

  /** Returns whether the replica has failed or has been closed by Ratis after an error. */
  boolean isOutOfService() {
    return problem.text() != null || raft.isClosed();
  }

  /** Returns whether the replica is intact but has not yet applied the split of the given range. */
  public boolean isBefore(HashRange split) {
    RocksShardStore store = reader.store();
    return store != null
        && isIntact()
        && store.reader().split().range().modulus() <= split.modulus();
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
      case START_OVER -> advanceTo(Quarantine.Step.FOUND);
      case DEMOTE -> advanceTo(Quarantine.Step.LEFT);
      case DISCARD_FILES -> discardFiles();
      case START_LEARNER -> startLearner();
      case RESTART -> restart();
      case DELETE -> delete();
      case STEP_DOWN -> raft.stepDown();
    }
  }

  /** Starts adding a new, empty replica on this node. */
  private void create() throws IOException {
    if (!splits.skipCloning(number)) {
      return;
    }
    Quarantine.Mark mark = new Quarantine.Mark(Quarantine.Step.FOUND, "it is new here", true);
    quarantine.set(mark);
    arrival = mark;
    logger.atInfo().addKeyValue("shard", number).log("adding a new replica on this node");
  }

  @Override
  public void promoteAt(long index, Duration timeout) throws IOException {
    // Corruption may have been found during the catch-up.
    if (awaitApplied(index, timeout.toMillis()) && state() == ReplicaState.LEARNER) {
      quarantine.lift();
      arrival = null;
      reportServingState();
      logger.atInfo().addKeyValue("shard", number).log("replica has caught up and is a voter");
    }
  }

  /** Durably records the progress of a rebuild. */
  private void advanceTo(Quarantine.Step step) throws IOException {
    Quarantine.Mark before = mark();
    quarantine.set(new Quarantine.Mark(step, before.why(), before.isNew()));
    logger
        .atInfo()
        .addKeyValue("shard", number)
        .addKeyValue("step", step)
        .log("replica is joining its group");
  }

  /** Empties a replica that is not a voter. Corrupt files are preserved for analysis. */
  private void discardFiles() throws IOException {
    setAsideFiles(mark().isNew() ? null : quarantine.keptFiles());
    advanceTo(Quarantine.Step.REJOINING);
  }

  private Quarantine.Mark mark() throws IOException {
    return Objects.requireNonNull(quarantine.mark(), "the replica is not being rebuilt");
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
    // Write the marker first, so that files left by a crash are not mistaken for a corrupt replica.
    Quarantine.Mark mark =
        new Quarantine.Mark(Quarantine.Step.REJOINING, "it is not wanted here", true);
    quarantine.set(mark);
    arrival = mark;
    reportServingState();
    setAsideFiles(null);
    forgetStateMachine();
    problem.clear();
    quarantine.lift();
    arrival = null;
    logger.atInfo().addKeyValue("shard", number).log("replica deleted; other nodes host the shard");
  }

  @Override
  public long receivedBytes() {
    return files.logBytes();
  }

  @Override
  public void damaged(StoreException damage) {
    outOfService("shard " + number + " is corrupt", damage);
  }

  @Override
  public List<Path> tables() throws IOException {
    return isIntact() ? stores.tables(home.current()) : List.of();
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
    problem.report(what, cause);
    reportServingState();
    if (!isDamage(cause)) {
      return;
    }
    try {
      Quarantine.Mark mark = quarantine.mark();
      // The data sent to a learner can also be corrupt, in which case the catch-up starts over.
      if (mark == null || mark.step() == Quarantine.Step.REJOINING) {
        boolean isNew = mark != null && mark.isNew();
        quarantine.set(
            new Quarantine.Mark(Quarantine.Step.FOUND, String.valueOf(problem.text()), isNew));
      }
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
    arrival = mark();
    problem.clear();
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
    if (problem.text() == null) {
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
    problem.clear();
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
    return reader.store() != null && problem.text() == null && arrival == null;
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
    return impairment == null ? rebuilding() : "shard " + number + " " + impairment;
  }

  /**
   * Returns the reason why the replica is being rebuilt and cannot vote, or null if it is not being
   * rebuilt.
   */
  private @Nullable String rebuilding() {
    Quarantine.Mark mark = arrival;
    return mark == null || mark.isNew()
        ? null
        : String.format(
            "shard %s is being rebuilt from other nodes because it was corrupt: %s",
            number, mark.why());
  }

  protected @Nullable String outOfServiceReason() {
    String why = problem.text();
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
}

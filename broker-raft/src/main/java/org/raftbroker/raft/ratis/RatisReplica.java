package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicaStatus;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.backup.BackupReplica;
import org.raftbroker.raft.backup.LogReaders;
import org.raftbroker.raft.replica.BootstrapRecord;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.Progress;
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
 * The local replica of a shard, or a placeholder if there is none. Consists of a Ratis group, its
 * state machine and its store. Thread-safe, except that only one thread at a time may start, move
 * or delete the replica.
 */
final class RatisReplica
    implements ReplicatedShard.Replica, ReplicaHealth.Replica, Scrubber.Replica, BackupReplica {
  private static final Logger logger = LoggerFactory.getLogger(RatisReplica.class);

  final int number;
  final RaftGroupHandle group;
  final Voters voters;
  private final DataDirectory data;
  final RocksStores stores;
  final StoreDirectory home;
  private final ReplicaFiles files;
  private volatile @Nullable ApplyListener listener;
  final ReplicaProblem problem;
  final Quarantine quarantine;
  private final BootstrapRecord bootstrap;
  final RaftPeers peers;
  final GuardedReader reader;
  final RatisLog log;
  final Progress progress;
  final TermRecord term;
  final ReplicaHealth health;
  final ReplicaCloner splits;
  final ExpiryTask removal = new ExpiryTask();
  private final LogReaders logReaders = new LogReaders();

  // Set by the thread that starts the replica, before Ratis reads the log.
  volatile LogFiles logFiles;

  private volatile @Nullable ShardStateMachine stateMachine;

  // The catch-up marker. Non-null while the replica is a learner and cannot serve requests yet.
  private volatile Quarantine.@Nullable Mark arrival;

  RatisReplica(
      RaftGroupHandle group,
      Voters voters,
      DataDirectory data,
      BootstrapRecord bootstrap,
      RaftPeers peers,
      RocksStores stores,
      LongSupplier stampMillis,
      Executor responses,
      ReplicaCloner splits,
      Function<RatisReplica, ReplicaHealth> health) {
    this.number = group.shard;
    this.group = group;
    this.voters = voters;
    this.splits = splits;
    this.bootstrap = bootstrap;
    this.peers = peers;
    this.data = data;
    this.stores = stores;
    this.home = data.store(number);
    this.files = new ReplicaFiles(data, number, logDirectory());
    this.problem = new ReplicaProblem(number);
    this.quarantine = data.quarantine(number);
    this.reader = new GuardedReader(number, problem::text, this::damaged);
    this.progress = new Progress(responses);
    this.log = new RatisLog(this, stampMillis, responses);
    this.term = new TermRecord(data.termFile(number));
    this.logFiles = new LogFiles(logDirectory());
    this.health = health.apply(this);
  }

  StateMachine newStateMachine() {
    ApplyListener observer = listener;
    if (observer == null) {
      throw new IllegalStateException("the replica was not started");
    }
    ShardStateMachine created = new ShardStateMachine(this, observer);
    stateMachine = created;
    return created;
  }

  /** Sets the apply listener to use once a replica exists. */
  void listen(ApplyListener observer) {
    this.listener = observer;
  }

  /**
   * Starts the local replica, if it exists. On failure, takes the replica out of service and
   * reports the cause.
   */
  void start(ApplyListener observer) {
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
        startGroup(peers.of(bootstrap.firstVoters(number)));
        bootstrap.started(number);
        observer.onReplicaChanged(number);
      }
    } catch (IOException | RuntimeException e) {
      outOfService("shard " + number + " cannot start", e);
      removeGroup();
    }
  }

  boolean isOnDisk() {
    return files.exist();
  }

  /** Returns whether this is one of the shard's initial replicas, and has not started yet. */
  boolean isBootstrapping() {
    return bootstrap.pending().contains(number);
  }

  /** Returns whether this node has a replica, including a corrupt replica or a learner. */
  boolean isPresent() {
    return arrival != null || problem.text() != null || group.exists();
  }

  /** Returns whether the replica is a learner that needs a full copy of the data. */
  boolean isArriving() {
    return arrival != null;
  }

  /** Returns whether the replica has failed or has been closed by Ratis after an error. */
  boolean isOutOfService() {
    return problem.text() != null || group.isClosed();
  }

  /** Returns whether the replica is intact but has not yet applied the split of the given range. */
  boolean isBefore(HashRange split) {
    RocksShardStore store = reader.store();
    return store != null
        && isIntact()
        && store.reader().split().range().modulus() <= split.modulus();
  }

  /** Starts adding a new, empty replica on this node. */
  void arrive() throws IOException {
    Quarantine.Mark mark = new Quarantine.Mark(Quarantine.Step.FOUND, "it is new here", true);
    quarantine.set(mark);
    arrival = mark;
    logger.atInfo().addKeyValue("shard", number).log("adding a new replica on this node");
  }

  /** Marks the catch-up as complete. Called after the replica has caught up and become a voter. */
  void arrived() throws IOException {
    quarantine.lift();
    arrival = null;
    reportServingState();
  }

  @Override
  public void reportServingState() {
    ApplyListener observer = listener;
    if (observer != null) {
      observer.onReplicaChanged(number);
    }
  }

  /** Deletes a replica that is no longer placed on this node and is not a voter. */
  void delete() throws IOException {
    // Write the marker first, so that files left by a crash are not mistaken for a corrupt replica.
    Quarantine.Mark mark =
        new Quarantine.Mark(Quarantine.Step.REJOINING, "it is not wanted here", true);
    quarantine.set(mark);
    arrival = mark;
    reportServingState();
    setAsideFiles(null);
    stateMachine = null;
    problem.clear();
    quarantine.lift();
    arrival = null;
    logger.atInfo().addKeyValue("shard", number).log("replica deleted; other nodes host the shard");
  }

  /** Starts the group from the existing files, repairing them after a crash. */
  private void startGroup(List<RaftPeer> voters) throws IOException {
    logFiles = new LogFiles(logDirectory()); // an earlier log may have been set aside
    if (Files.exists(logDirectory())) {
      term.restore(
          logDirectory(),
          logFiles.repair(SnapshotDirectory.latestIndex(logDirectory().resolve("sm"))));
    } else if (Files.exists(home.root())) {
      // Refuse to start without the log. Ratis would create an empty log, and the replica would
      // vote as if it had never acknowledged any entries.
      throw new CorruptedFileException(
          logDirectory().toFile(), "the log is missing, but the store exists");
    }
    // Delete Ratis' lock file, because after a failed start Ratis holds the lock until the process
    // exits. This is safe, because the data directory's lock excludes other processes.
    Files.deleteIfExists(logDirectory().resolve("in_use.lock"));
    group.add(voters);
    logger.atInfo().addKeyValue("shard", number).log("replica started");
    // Fsync the log directories, because Ratis does not.
    DurableFiles.sync(logDirectory().resolve("current"));
    DurableFiles.sync(logDirectory());
    DurableFiles.sync(data.raft());
  }

  /**
   * Returns the total size of the log and snapshots, including any snapshot that is still being
   * received.
   */
  long receivedBytes() {
    return files.logBytes();
  }

  private Path logDirectory() {
    return data.raft().resolve(group.id.getUuid().toString());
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
  void outOfService(String what, Throwable cause) {
    problem.report(what, cause);
    reportServingState();
    if (!RatisFailures.isDamage(cause)) {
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

  /** Returns whether this replica is waiting for {@link ReplicaRecovery}. */
  boolean isQuarantined() throws IOException {
    return quarantine.mark() != null;
  }

  /**
   * Stops the replica and moves its files to {@code kept}, or deletes the files if {@code kept} is
   * null.
   */
  void setAsideFiles(@Nullable Path kept) throws IOException {
    removeGroup();
    files.setAside(kept);
  }

  /**
   * Starts an empty replica, which receives its membership and data from the leader. Resumes an
   * earlier attempt that is still running or was interrupted by a crash.
   */
  void ensureStartedEmpty(Quarantine.Mark mark) throws IOException {
    if (group.exists() && !isOutOfService()) {
      return;
    }
    removeGroup();
    arrival = mark;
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
  void restart() {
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
    group.remove();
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
  public long maxPendingBytes(int shards) {
    return data.budget().pendingBytes(shards);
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
    return group.transferLeadership(toMemberId);
  }

  @Override
  public ReplicaStatus status() {
    if (!isPresent()) {
      return ReplicaStatus.absent(number, null);
    }
    ShardStateMachine machine = stateMachine;
    GuardedReader.Extent extent = reader.extent();
    String why = outOfServiceReason();
    RaftServer.Division division = group.running();
    DivisionInfo info = division == null ? null : division.getInfo();
    return new ReplicaStatus(
        number,
        role(why, info),
        group.leaderId(),
        info == null ? 0 : info.getCurrentTerm(),
        group.committedIndex(),
        appliedIndex(),
        machine == null ? -1 : machine.snapshotIndex(),
        extent.diskBytes(),
        extent.subjects(),
        why == null ? lagReason() : why,
        extent.archive(),
        extent.isPruning());
  }

  private @Nullable String lagReason() {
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

  private @Nullable String outOfServiceReason() {
    String why = problem.text();
    return why == null && group.isClosed() ? "shard " + number + " was closed after an error" : why;
  }

  /** Returns the index of the last entry in the store, or -1 if there is none. */
  @Override
  public long appliedIndex() {
    ShardStateMachine machine = stateMachine;
    return machine == null ? -1 : machine.getLastAppliedTermIndex().getIndex();
  }

  @Override
  public boolean isApplying() {
    ShardStateMachine machine = stateMachine;
    return machine != null && (machine.isApplying || appliedIndex() < group.committedIndex());
  }

  /**
   * Waits until the entry at {@code index} has been applied. Returns false after a timeout of
   * {@code millis}.
   */
  boolean awaitApplied(long index, long millis) {
    return RaftGroupHandle.await(() -> appliedIndex() >= index, millis);
  }

  private ReplicaStatus.Role role(@Nullable String why, @Nullable DivisionInfo running) {
    if (why != null) {
      return ReplicaStatus.Role.QUARANTINED;
    }
    if (arrival != null) {
      return ReplicaStatus.Role.LEARNER;
    }
    return running == null ? ReplicaStatus.Role.STARTING : role(running);
  }

  private static ReplicaStatus.Role role(DivisionInfo info) {
    return switch (info.getCurrentRole()) {
      case LEADER ->
          info.isLeaderReady() ? ReplicaStatus.Role.LEADER : ReplicaStatus.Role.CANDIDATE;
      case CANDIDATE -> ReplicaStatus.Role.CANDIDATE;
      case FOLLOWER -> ReplicaStatus.Role.FOLLOWER;
      case LISTENER -> ReplicaStatus.Role.LEARNER;
      case UNRECOGNIZED -> ReplicaStatus.Role.STARTING;
    };
  }

  @Override
  public int number() {
    return number;
  }

  @Override
  public boolean isLeader() {
    return group.isLeader();
  }

  @Override
  public List<String> voterIds() {
    return group.voters();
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

  @Override
  public @Nullable Log runningLog() {
    RaftServer.Division division = group.running();
    return division == null ? null : index -> read(division, index);
  }

  private static @Nullable LogRecord read(RaftServer.Division division, long index)
      throws IOException {
    LogEntryProto entry = division.getRaftLog().get(index);
    if (entry == null) {
      return null;
    }
    return new LogRecord(
        entry.hasStateMachineLogEntry() ? RatisLogFormat.encoded(entry) : null,
        entry.getSerializedSize());
  }

  @Nullable ShardStateMachine stateMachine() {
    return stateMachine;
  }

  /** Closes the store if its group never started; otherwise Ratis closes it with the group. */
  void close() {
    ShardStateMachine machine = stateMachine;
    if (machine != null) {
      machine.close();
    }
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys.Log;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.replica.FollowerPositions;
import org.raftbroker.proto.cluster.DownloadProgress;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.control.ManagedReplica;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.ratis.SnapshotDirectory.Snapshot;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.Progress;
import org.raftbroker.raft.transfer.SnapshotDownload;
import org.raftbroker.storage.rocksdb.GuardedReader;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A {@link ManagedReplica} whose log and state machine run in Ratis. */
final class RatisReplica extends ManagedReplica {
  private static final Logger logger = LoggerFactory.getLogger(RatisReplica.class);

  final Host host;
  final RaftGroupHandle group;
  private final PeerCalls calls;
  final RatisLog log;
  final Progress progress;
  final TermRecord term;
  private final LogCompaction compaction;
  private final SnapshotDownload.Context transfers;
  private final Supplier<List<String>> placement;
  final FollowerPositions positions;

  /** See {@link FollowerPositions#firstNeeded}; 0 until a leader has decided. */
  volatile long retainFrom;

  private volatile long logMemoryBytes;

  // Set by the thread that starts the replica, before Ratis reads the log.
  volatile LogFiles logFiles;
  volatile RetainedLog retained;
  private volatile @Nullable LogReceiver receiver;

  private volatile @Nullable ShardStateMachine stateMachine;

  RatisReplica(
      Host host,
      RaftGroupHandle group,
      RatisVoters voters,
      SnapshotDownload.Context transfers,
      RaftConfig config,
      LongSupplier stampMillis,
      Executor responses) {
    super(host, group.shard, group, voters, group.id.getUuid().toString());
    this.host = host;
    this.group = group;
    this.calls = voters.calls();
    this.progress = new Progress(responses);
    this.log = new RatisLog(this, stampMillis, responses);
    this.term = new TermRecord(data.termFile(number()));
    this.logFiles = new LogFiles(logDirectory);
    this.retained = new RetainedLog(logDirectory);
    this.transfers = transfers;
    this.placement = voters.likely();
    this.positions = new FollowerPositions(host.timer()::nanoTime);
    this.logMemoryBytes = config.logMemoryBytes();
    this.compaction = new LogCompaction(this, data.diskMonitor());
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

  @Override
  protected void startGroup(List<String> initialVoters) throws IOException {
    logFiles = new LogFiles(logDirectory); // an earlier log may have been set aside
    Disk disk = data.diskMonitor();
    if (disk.freeBytes() < disk.budget().reserveBytes() / 2) {
      // The replica may need this space to start. A download itself may use half of the reserve.
      DurableFiles.deleteTree(SnapshotDirectory.dispensable(logDirectory));
    }
    RetainedLog found = new RetainedLog(logDirectory);
    found.load();
    retained = found;
    receiver = new LogReceiver(this, logDirectory, transfers);
    if (Files.exists(logDirectory)) {
      term.restore(
          logDirectory, logFiles.repair(SnapshotDirectory.latestIndex(logDirectory.resolve("sm"))));
    } else if (Files.exists(data.store(number()).root())) {
      // Refuse to start without the log. Ratis would create an empty log, and the replica would
      // vote as if it had never acknowledged any entries.
      throw new CorruptedFileException(
          logDirectory.toFile(), "the log is missing, but the store exists");
    }
    // Delete Ratis' lock file, because after a failed start Ratis holds the lock until the process
    // exits. This is safe, because the data directory's lock excludes other processes.
    Files.deleteIfExists(logDirectory.resolve("in_use.lock"));
    // The node has its own record of the initial voters. Ratis would fail on a corrupt copy.
    Files.deleteIfExists(logDirectory.resolve("current").resolve("raft-meta.bootstrap"));
    // Ratis fails on corrupt voters too, but does not report the failure as corruption.
    RatisLogFormat.appliedVoters(logDirectory);
    group.add(calls.peers(initialVoters));
    logger.atInfo().addKeyValue("shard", number()).log("replica started");
    // Fsync the log directories, because Ratis does not.
    DurableFiles.sync(logDirectory.resolve("current"));
    DurableFiles.sync(logDirectory);
    DurableFiles.sync(data.raft());
  }

  @Override
  public ReplicaStatus status() {
    if (!isPresent()) {
      return ReplicaStatus.absent(number(), null);
    }
    ShardStateMachine machine = stateMachine;
    GuardedReader.Extent extent = reader().extent();
    String why = outOfServiceReason();
    RaftServer.Division division = group.running();
    DivisionInfo info = division == null ? null : division.getInfo();
    return new ReplicaStatus(
        number(),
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
        extent.isPruning(),
        group.voters(),
        health().catchUp().status());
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

  @Override
  protected boolean awaitApplied(long index, long millis) {
    return RaftGroupHandle.await(() -> appliedIndex() >= index, millis);
  }

  private ReplicaStatus.Role role(@Nullable String why, @Nullable DivisionInfo running) {
    if (why != null) {
      return ReplicaStatus.Role.QUARANTINED;
    }
    if (isLearner()) {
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
  public @Nullable Log runningLog() {
    RaftServer.Division division = group.running();
    if (division == null) {
      return null;
    }
    LogReader reader = new LogReader(division.getRaftLog(), retained);
    return index -> record(reader.get(index));
  }

  private static @Nullable LogRecord record(@Nullable LogEntryProto entry) {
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

  @Override
  protected void close() {
    LogReceiver started = receiver;
    if (started != null) {
      started.close();
    }
    ShardStateMachine machine = stateMachine;
    if (machine != null) {
      machine.close();
    }
  }

  @Override
  protected void forgetStateMachine() {
    stateMachine = null;
    retained = new RetainedLog(logDirectory);
  }

  @Override
  protected boolean isDamage(Throwable failure) {
    return RatisFailures.isDamage(failure);
  }

  @Override
  protected void limitLog(RaftConfig share, long retainableBytes) throws IOException {
    logMemoryBytes = share.logMemoryBytes();
    compaction.limitLog(share, retainableBytes);
  }

  @Override
  protected long retainedBytes() {
    return retained.bytesFrom(0);
  }

  /** Returns this replica's share of {@code raft.logMemoryBytes}. */
  long logMemoryBytes() {
    return logMemoryBytes;
  }

  /** Returns the first entry of Ratis' log, which may be empty. */
  static long logStart(RaftLog raftLog) {
    long start = raftLog.getStartIndex();
    return start == RaftLog.INVALID_LOG_INDEX ? raftLog.getNextIndex() : start;
  }

  /** Returns the other members that have a replica or should have one. */
  Set<String> otherMembers() {
    Set<String> members = new HashSet<>(group.voters());
    members.addAll(placement.get());
    members.remove(host.selfId());
    return members;
  }

  /** Returns the receiver, or null unless the replica has started. */
  @Nullable LogReceiver receiver() {
    return group.isStarted() ? receiver : null;
  }

  /** Responds to the leader's health request. */
  HealthReport report(String leaderId, HealthRequest request, boolean reachesLeader)
      throws IOException {
    retainFrom = request.getRetainFrom();
    LogReceiver started = receiver();
    DownloadProgress download =
        started == null ? DownloadProgress.getDefaultInstance() : started.follow(leaderId, request);
    return health().response(request, reachesLeader).toBuilder()
        .setIncomingBytes(transfers.reservations().reservedByOthers(number()))
        .setReplicaBytes(request.getHeldBack() ? copyBytes() : 0)
        .setDownload(download)
        .build();
  }

  @Override
  protected void compactStore(long nowMillis) {
    compaction.compactStore(nowMillis);
  }

  @Override
  public boolean leads() {
    return log.leads();
  }

  @Override
  public long leaderlessMillis() {
    return log.leaderlessMillis();
  }

  /** Returns the disk space that a copy of this replica needs. */
  long copyBytes() {
    ShardStateMachine machine = stateMachine;
    long snapshotBytes =
        machine != null && machine.getLatestSnapshot() instanceof Snapshot latest
            ? latest.bytes
            : 0;
    return Math.max(snapshotBytes, reader().extent().diskBytes());
  }
}

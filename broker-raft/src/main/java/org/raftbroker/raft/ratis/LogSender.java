package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppenderBase;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.raft.ratis.SnapshotDirectory.VerifiedSnapshot;
import org.raftbroker.raft.replica.ReplicaHealth;
import org.raftbroker.raft.rpc.RpcConnection;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Replicates the log to one follower, or sends a snapshot if the required entries have been purged.
 * It sends one request at a time, each with all available entries, on a dedicated thread and
 * connection. Each entry costs two thread hand-offs: one to send it, and one to learn that it is
 * written.
 *
 * <p>It reports the commit index to the follower promptly, either with the next entry or separately
 * after a short delay, so the follower's subscribers need not wait for a heartbeat. By default,
 * Ratis propagates the commit index by writing an extra log entry after each commit, which costs
 * every node a second fsync.
 */
final class LogSender extends LogAppenderBase {
  private static final Logger log = LoggerFactory.getLogger(LogSender.class);

  private static final int MAX_ENTRIES = 1_024;

  private static final long MIN_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final long MAX_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /** The reconnect delay. It is short, because a starting node rejects connections only briefly. */
  private static final long RETRY_MILLIS = 100;

  private static final long BUSY_HEALTH_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final long IDLE_HEALTH_NANOS = TimeUnit.MILLISECONDS.toNanos(700);

  private final PeerCalls calls;

  // The connection to the follower. Volatile, because the thread that stops the sender closes it.
  private volatile @Nullable RpcConnection connection;
  private volatile @Nullable Thread thread;

  // Only the sender's own thread writes the following fields; others may see slightly stale values.
  private volatile long notifiedIndex;
  private volatile long graceUntilNanos = System.nanoTime();
  private long lastWrittenNanos = System.nanoTime();
  private volatile boolean isHeldBack;
  private long followerFreeBytes;
  private long askedNanos = System.nanoTime() - IDLE_HEALTH_NANOS;
  private String lastDefect = "";

  LogSender(
      RaftServer.Division server, LeaderState leader, FollowerInfo follower, PeerCalls calls) {
    super(server, leader, follower);
    this.calls = calls;
  }

  @Override
  public void run() throws InterruptedException {
    thread = Thread.currentThread();
    try {
      while (isRunning()) {
        try {
          if (health().heartbeatsSuspended()) {
            // Send no heartbeats, so that the followers elect another leader.
            Thread.sleep(RETRY_MILLIS);
            continue;
          }
          if (shouldSendAppendEntries()) {
            sendNext(false);
          } else if (isReportDue()) {
            sendNext(true);
          }
          if (isHealthPollDue()) {
            askForHealth();
          }
        } catch (IOException | RuntimeException e) {
          failed(e);
        }
        rest();
        getLeaderState().checkHealth(getFollower());
      }
    } finally {
      closeConnection();
    }
  }

  private ShardStateMachine stateMachine() {
    return (ShardStateMachine) getServer().getStateMachine();
  }

  private ReplicaHealth health() {
    return stateMachine().replica.health();
  }

  /**
   * Returns whether to poll the follower's health. Polls are more frequent while entries are
   * filling the follower's disk.
   */
  private boolean isHealthPollDue() {
    long period = lastWrittenNanos - askedNanos > 0 ? BUSY_HEALTH_NANOS : IDLE_HEALTH_NANOS;
    return System.nanoTime() - askedNanos >= period;
  }

  private void askForHealth() throws IOException {
    String follower = getFollowerId().toString();
    // Bypasses call(), because this response does not prove that the follower's replica is running.
    byte[] response =
        connection()
            .call(RaftMethod.HEALTH.number, health().request(follower).toByteArray(), () -> {});
    askedNanos = System.nanoTime();
    HealthReport report = HealthReport.parseFrom(response);
    long neededBytes =
        shouldInstallSnapshot() instanceof VerifiedSnapshot snapshot
            ? snapshot.bytes() + report.getIncomingBytes()
            : 0;
    health().heard(follower, Health.of(report), neededBytes);
    followerFreeBytes = report.getFreeBytes() - report.getIncomingBytes();
    isHeldBack = health().holdsBack(follower);
  }

  @Override
  public boolean hasAppendEntries() {
    return !isHeldBack && super.hasAppendEntries();
  }

  /**
   * Returns the snapshot to send to a follower whose replication is paused. A snapshot is sent only
   * if the follower does not have it yet and has free space for twice its size. After a purge, the
   * snapshot replaces the follower's larger store.
   */
  private @Nullable SnapshotInfo snapshotThatFits() {
    return stateMachine().getLatestSnapshot() instanceof VerifiedSnapshot latest
            && latest.getIndex() >= getFollower().getNextIndex()
            && 2 * latest.bytes() < followerFreeBytes
        ? latest
        : null;
  }

  private void sendNext(boolean heartbeat) throws IOException {
    if (!isHeldBack && shouldInstallSnapshot() != null) {
      askForHealth(); // holds the follower back if the snapshot does not fit
    }
    SnapshotInfo snapshot = isHeldBack ? snapshotThatFits() : shouldInstallSnapshot();
    if (snapshot != null) {
      install(snapshot);
      return;
    }
    boolean isDue = heartbeat || isHeldBack || getHeartbeatWaitTimeMs() <= 0;
    resetHeartbeatTrigger();
    AppendEntriesRequestProto request = newAppendEntriesRequest(CallId.getAndIncrement(), isDue);
    if (request == null) {
      return;
    }
    int entries = request.getEntriesCount();
    long pauseNanos = System.nanoTime() - lastWrittenNanos;
    getFollower().updateLastRpcSendTime(entries == 0);
    AppendEntriesReplyProto reply =
        AppendEntriesReplyProto.parseFrom(call(RaftMethod.APPEND, request));
    notifiedIndex = Math.max(notifiedIndex, request.getLeaderCommit());
    if (entries > 0) {
      expectNextEntry(pauseNanos);
    }
    handle(reply, entries == 0 ? RaftLog.INVALID_LOG_INDEX : request.getEntries(0).getIndex());
  }

  /**
   * Builds the follower's next request, which either carries entries or is a heartbeat. Returns
   * null if there are no entries to send or they have been purged from the log.
   *
   * <p>Overrides the Ratis implementation, which permanently stops sending entries after a failed
   * read. Reads can fail at any time, because a snapshot may remove the segment that is being read.
   */
  @Override
  public @Nullable AppendEntriesRequestProto newAppendEntriesRequest(long callId, boolean heartbeat)
      throws RaftLogIOException {
    FollowerInfo follower = getFollower();
    long next = follower.getNextIndex();
    TermIndex previous = getPrevious(next);
    List<LogEntryProto> entries = List.of();
    if (!heartbeat) {
      // Send entries only if the preceding entry is available for the follower's consistency check.
      // That check is not needed at the start of the log or directly after a snapshot.
      boolean isKnown =
          previous != null
              || next == RaftLog.LEAST_VALID_LOG_INDEX
              || next == follower.getSnapshotIndex() + 1;
      entries = isKnown ? read(next) : List.of();
      if (entries.isEmpty()) {
        return null;
      }
    }
    return getLeaderState().newAppendEntriesRequestProto(follower, entries, previous, callId);
  }

  /**
   * Reads entries until a request is full, or half of the time until the next heartbeat has
   * elapsed.
   */
  private List<LogEntryProto> read(long first) throws RaftLogIOException {
    long halfMillis = getHeartbeatWaitTimeMs() / 2;
    List<LogEntryProto> entries = new ArrayList<>();
    long bytes = 0;
    for (long index = first;
        index < getRaftLog().getNextIndex()
            && entries.size() < MAX_ENTRIES
            && getHeartbeatWaitTimeMs() > halfMillis;
        index++) {
      LogEntryProto entry = getRaftLog().get(index);
      if (entry == null) {
        break;
      }
      bytes += entry.getSerializedSize();
      if (bytes > RaftSettings.MAX_ENTRY_BYTES && !entries.isEmpty()) {
        break;
      }
      entries.add(entry);
    }
    return entries;
  }

  private void handle(AppendEntriesReplyProto reply, long firstIndex) {
    FollowerInfo follower = getFollower();
    getLeaderState().onFollowerCommitIndex(follower, reply.getFollowerCommit());
    switch (reply.getResult()) {
      case SUCCESS -> {
        // Do not advance the match index for a heartbeat, because its response does not prove that
        // the follower's entries are durable.
        if (firstIndex != RaftLog.INVALID_LOG_INDEX) {
          follower.updateMatchIndex(reply.getNextIndex() - 1);
          follower.increaseNextIndex(reply.getNextIndex());
          getLeaderState().onFollowerSuccessAppendEntries(follower);
        }
      }
      case INCONSISTENCY ->
          follower.setNextIndex(getNextIndexForInconsistency(firstIndex, reply.getNextIndex()));
      case NOT_LEADER -> {
        var unused = onFollowerTerm(reply.getTerm());
      }
      case UNRECOGNIZED -> throw new IllegalStateException("unrecognized result in " + reply);
    }
    getLeaderState().onAppendEntriesReply(this, reply);
  }

  private void install(SnapshotInfo snapshot) throws IOException {
    // Connect first, to avoid reading the whole snapshot for a follower that is unreachable.
    connection();
    AtomicInteger sending = stateMachine().snapshotsBeingSent;
    sending.incrementAndGet();
    try {
      send(snapshot);
    } finally {
      sending.decrementAndGet();
    }
  }

  private void send(SnapshotInfo snapshot) throws IOException {
    for (InstallSnapshotRequestProto piece :
        newInstallSnapshotRequests(UUID.randomUUID().toString(), snapshot)) {
      getFollower().updateLastRpcSendTime(false);
      InstallSnapshotReplyProto reply =
          InstallSnapshotReplyProto.parseFrom(call(RaftMethod.INSTALL, piece));
      if (reply.getResult() == InstallSnapshotResult.ALREADY_INSTALLED) {
        break;
      }
      if (!reply.getServerReply().getSuccess()) {
        var unused = onFollowerTerm(reply.getTerm());
        return;
      }
    }
    getFollower().setSnapshotIndex(snapshot.getIndex());
    getFollower().setAttemptedToInstallSnapshot();
  }

  private byte[] call(RaftMethod method, MessageLite request) throws IOException {
    byte[] response =
        connection()
            .call(method.number, request.toByteArray(), getFollower()::updateLastRpcResponseTime);
    getFollower().updateLastRpcResponseTime();
    return response;
  }

  private RpcConnection connection() throws IOException {
    RpcConnection open = connection;
    if (open == null) {
      open = calls.pool(getFollowerId()).take();
      connection = open;
      if (!isRunning()) {
        throw new IOException("the log sender was stopped");
      }
    }
    return open;
  }

  private void failed(Exception e) throws InterruptedException {
    closeConnection();
    if (isRunning()) {
      boolean isNew = e instanceof RuntimeException && !e.toString().equals(lastDefect);
      log.atLevel(isNew ? Level.WARN : Level.DEBUG)
          .setCause(e)
          .addKeyValue("sender", this)
          .log("cannot send to the follower; retrying");
      lastDefect = isNew ? e.toString() : lastDefect;
      Thread.sleep(RETRY_MILLIS);
    }
  }

  private void closeConnection() {
    RpcConnection open = connection;
    connection = null;
    if (open != null) {
      open.close();
    }
  }

  /**
   * Sets how long to delay a commit index update so that it can be piggybacked on the next entry.
   * The delay is twice the idle time that preceded the last entry, because under load the next
   * entry arrives soon.
   */
  private void expectNextEntry(long pauseNanos) {
    long wanted = pauseNanos > MAX_TIMEOUT_NANOS ? 0 : 2 * pauseNanos;
    lastWrittenNanos = System.nanoTime();
    graceUntilNanos =
        lastWrittenNanos + Math.min(Math.max(wanted, MIN_TIMEOUT_NANOS), MAX_TIMEOUT_NANOS);
  }

  /**
   * Returns whether the commit index should be sent on its own, without waiting for another entry.
   */
  private boolean isReportDue() {
    return !isHeldBack
        && getRaftLog().getLastCommittedIndex() > notifiedIndex
        && System.nanoTime() - graceUntilNanos >= 0;
  }

  /** Waits until there is something to send. A wake-up before the wait begins is not lost. */
  private void rest() {
    while (isRunning() && !shouldSendAppendEntries()) {
      // Compute the timeout before checking whether a commit index update is due. The opposite
      // order could miss a commit, because commits wake the sender only after the piggyback delay
      // has expired.
      long timeout = graceUntilNanos - System.nanoTime();
      if (isReportDue()) {
        return;
      }
      LockSupport.parkNanos(
          this, timeout > 0 ? timeout : TimeUnit.MILLISECONDS.toNanos(getHeartbeatWaitTimeMs()));
    }
  }

  /** Wakes the sender if there is something to send; most calls from Ratis are spurious. */
  @Override
  public void notifyLogAppender() {
    if (shouldSendAppendEntries() || isReportDue()) {
      LockSupport.unpark(thread);
    }
  }

  @Override
  public CompletableFuture<LifeCycle.State> stopAsync() {
    CompletableFuture<LifeCycle.State> stopped = super.stopAsync();
    closeConnection();
    return stopped;
  }

  @Override
  public long getCallId() {
    return CallId.get();
  }

  @Override
  public Comparator<Long> getCallIdComparator() {
    return CallId.getComparator();
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.FileChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.SnapshotChunkProto;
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
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.SnapshotFit;
import org.raftbroker.proto.cluster.DownloadProgress;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.ratis.SnapshotDirectory.Snapshot;
import org.raftbroker.raft.replica.ReplicaHealth;
import org.raftbroker.raft.rpc.RpcConnection;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Replicates the log to one follower, including the {@link RetainedLog}. If the required entries
 * are gone, it has the follower download a snapshot, and keeps sending heartbeats meanwhile. It
 * sends one request at a time, each with all available entries, on a dedicated thread and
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

  /** The size of a request, unless one entry is larger. Each side holds one request per shard. */
  private static final int MAX_BATCH_BYTES = 2 << 20;

  /** The lag in entries up to which the missing bytes are not worth measuring. */
  private static final int NEGLIGIBLE_LAG = 8;

  private static final long MIN_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final long MAX_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /** The reconnect delay. It is short, because a starting node rejects connections only briefly. */
  private static final long RETRY_MILLIS = 100;

  private static final long BUSY_HEALTH_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final long IDLE_HEALTH_NANOS = TimeUnit.MILLISECONDS.toNanos(700);

  private final PeerCalls calls;
  private final RatisReplica replica;
  private final LogReader reader;

  // The connection to the follower. Volatile, because the thread that stops the sender closes it.
  private volatile @Nullable RpcConnection connection;
  private volatile @Nullable Thread thread;

  // Only the sender's own thread writes the following fields; others may see slightly stale values.
  private volatile long notifiedIndex;
  private volatile long graceUntilNanos = System.nanoTime();
  private long lastWrittenNanos = System.nanoTime();
  private volatile boolean isHeldBack;
  private volatile boolean needsSnapshot;
  private boolean sendsSnapshot;
  private HealthReport report = HealthReport.getDefaultInstance();
  // The last entry of the last request or snapshot that was sent.
  private @Nullable TermIndex lastSent;
  private long askedNanos = System.nanoTime() - IDLE_HEALTH_NANOS;
  private String lastDefect = "";

  LogSender(
      RaftServer.Division server, LeaderState leader, FollowerInfo follower, PeerCalls calls) {
    super(server, leader, follower);
    this.calls = calls;
    this.replica = stateMachine().replica;
    this.reader = new LogReader(server.getRaftLog(), replica.retained);
  }

  @Override
  public void run() throws InterruptedException {
    thread = Thread.currentThread();
    // Ratis would send a snapshot to every learner, even to one that has just received one from the
    // previous leader.
    getFollower().setAttemptedToInstallSnapshot();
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
            installIfReady();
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
    return replica.health();
  }

  /**
   * Returns whether to poll the follower's health. Polls are more frequent while entries are
   * filling the follower's disk.
   */
  private boolean isHealthPollDue() {
    if (needsSnapshot && !sendsSnapshot && !isHeldBack) {
      return true; // finds out whether the snapshot fits
    }
    long period =
        sendsSnapshot || lastWrittenNanos - askedNanos > 0 ? BUSY_HEALTH_NANOS : IDLE_HEALTH_NANOS;
    return System.nanoTime() - askedNanos >= period;
  }

  private void askForHealth() throws IOException {
    String follower = getFollowerId().toString();
    HealthRequest.Builder request =
        health().request(follower).toBuilder().setRetainFrom(replica.retainFrom);
    Snapshot latest = stateMachine().snapshots.getLatestSnapshot();
    long missingBytes = missingLogBytes(position(latest));
    if (latest != null && (needsSnapshot || sendsSnapshot)) {
      missingBytes += missingSnapshotBytes(latest);
    }
    if (latest != null && sendsSnapshot) {
      request.setMinSnapshotIndex(minSnapshotIndex(latest));
    }
    byte[] bytes = request.setMissingBytes(missingBytes).build().toByteArray();
    // Bypasses call(), because this response does not prove that the follower's replica is running.
    report = HealthReport.parseFrom(connection().call(RaftMethod.HEALTH.number, bytes, () -> {}));
    askedNanos = System.nanoTime();

    SnapshotFit fit =
        latest != null && (needsSnapshot || isHeldBack) ? fit(latest) : SnapshotFit.NONE;
    health().heard(follower, Health.of(report), needsSnapshot ? fit : null);
    isHeldBack = health().holdsBack(follower);
    // After a purge, a snapshot also frees a full disk, because it replaces a larger store.
    sendsSnapshot =
        latest != null
            && fit == SnapshotFit.BESIDE
            && (needsSnapshot || (isHeldBack && latest.getIndex() >= getFollower().getNextIndex()));
    recordPosition(position(latest));
  }

  private SnapshotFit fit(Snapshot latest) {
    return SnapshotFit.of(
        Health.of(report),
        missingSnapshotBytes(latest),
        report.getIncomingBytes(),
        report.getReplicaBytes() + report.getDownload().getReceivedBytes(),
        replica.copyBytes());
  }

  /**
   * Returns the last entry that the follower has, or will have once it has installed a snapshot.
   */
  private long position(@Nullable Snapshot latest) {
    if (latest == null || !(needsSnapshot || sendsSnapshot)) {
      return getFollower().getNextIndex() - 1;
    }
    return isDownloadUsable(latest) ? report.getDownload().getIndex() : latest.getIndex();
  }

  private void recordPosition(long index) {
    replica.positions.record(
        getFollowerId().toString(),
        getServer().getInfo().getCurrentTerm(),
        index,
        isHeldBack && !sendsSnapshot);
  }

  private boolean isDownloadUsable(Snapshot latest) {
    return report.getDownload().getIndex() >= Math.max(1, minSnapshotIndex(latest));
  }

  /** Returns the lowest index of a snapshot that helps the follower, and that the log continues. */
  private long minSnapshotIndex(Snapshot latest) {
    return Math.min(latest.getIndex(), Math.max(firstIndex(), getFollower().getNextIndex()));
  }

  private long firstIndex() {
    return replica.retained.firstIndex(RatisReplica.logStart(getRaftLog()));
  }

  private long missingSnapshotBytes(Snapshot latest) {
    DownloadProgress download = report.getDownload();
    long totalBytes = isDownloadUsable(latest) ? download.getTotalBytes() : latest.bytes;
    return Math.max(0, totalBytes - download.getReceivedBytes());
  }

  private long missingLogBytes(long position) throws IOException {
    return getRaftLog().getNextIndex() - position <= NEGLIGIBLE_LAG
        ? 0
        : replica.retained.bytesFrom(position + 1)
            + replica.logFiles.bytesFrom(Math.max(position + 1, replica.retained.nextIndex()));
  }

  @Override
  public boolean hasAppendEntries() {
    return !isHeldBack && !needsSnapshot && super.hasAppendEntries();
  }

  /**
   * Returns whether the log cannot bring the follower up to date, or the follower is new and empty.
   */
  private boolean lacksEntries() throws IOException {
    long next = getFollower().getNextIndex();
    if (next > RatisReplica.logStart(getRaftLog()) || stateMachine().getLatestSnapshot() == null) {
      return false;
    }
    return next < firstIndex()
        || (next == RaftLog.LEAST_VALID_LOG_INDEX
            ? getLeaderState().isFollowerBootstrapping(getFollower())
            : termIndex(next - 1) == null);
  }

  /** Returns the term and index of an entry, or null if they are no longer known. */
  private @Nullable TermIndex termIndex(long index) throws IOException {
    TermIndex known = getPrevious(index + 1);
    if (known != null || index < 0) {
      return known;
    }
    for (TermIndex remembered : Arrays.asList(lastSent, stateMachine().loadedEntry)) {
      if (remembered != null && remembered.getIndex() == index) {
        return remembered;
      }
    }
    LogEntryProto retained = reader.get(index);
    return retained == null ? null : TermIndex.valueOf(retained);
  }

  private void sendNext(boolean heartbeat) throws IOException {
    connection(); // avoids reading the log for a follower that is unreachable
    needsSnapshot = lacksEntries();
    boolean isDue = heartbeat || isHeldBack || needsSnapshot || getHeartbeatWaitTimeMs() <= 0;
    resetHeartbeatTrigger();
    AppendEntriesRequestProto request = newAppendEntriesRequest(CallId.getAndIncrement(), isDue);
    if (request == null) {
      return;
    }
    int entries = request.getEntriesCount();
    long pauseNanos = System.nanoTime() - lastWrittenNanos;
    getFollower().updateLastRpcSendTime(entries == 0);
    long sentNanos = System.nanoTime();
    AppendEntriesReplyProto reply =
        AppendEntriesReplyProto.parseFrom(call(RaftMethod.APPEND, request));
    notifiedIndex = Math.max(notifiedIndex, request.getLeaderCommit());
    if (entries > 0) {
      replica
          .host
          .observer()
          .onReplicated(getFollowerId().toString(), System.nanoTime() - sentNanos);
      expectNextEntry(pauseNanos);
      lastSent = TermIndex.valueOf(request.getEntries(entries - 1));
    }
    handle(reply, entries == 0 ? RaftLog.INVALID_LOG_INDEX : request.getEntries(0).getIndex());
    // A new sender assumes an empty learner until this reply. The health poll must not act on that.
    needsSnapshot = needsSnapshot && lacksEntries();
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
    long next = getFollower().getNextIndex();
    try {
      TermIndex previous = termIndex(next - 1);
      // Send entries only if the preceding entry is available for the follower's consistency check.
      boolean isKnown = previous != null || next == RaftLog.LEAST_VALID_LOG_INDEX;
      List<LogEntryProto> entries = heartbeat || !isKnown ? List.of() : read(next);
      return !heartbeat && entries.isEmpty()
          ? null
          : getLeaderState().newAppendEntriesRequestProto(getFollower(), entries, previous, callId);
    } catch (IOException e) {
      throw new RaftLogIOException("cannot read entry " + next, e);
    }
  }

  /**
   * Reads entries until a request is full, or half of the time until the next heartbeat has
   * elapsed.
   */
  private List<LogEntryProto> read(long first) throws IOException {
    long halfMillis = getHeartbeatWaitTimeMs() / 2;
    List<LogEntryProto> entries = new ArrayList<>();
    long bytes = 0;
    for (long index = first;
        index < getRaftLog().getNextIndex()
            && entries.size() < MAX_ENTRIES
            && (entries.isEmpty() || getHeartbeatWaitTimeMs() > halfMillis);
        index++) {
      LogEntryProto entry = reader.get(index);
      if (entry == null) {
        break;
      }
      bytes += entry.getSerializedSize();
      if (bytes > MAX_BATCH_BYTES && !entries.isEmpty()) {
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
        // The next index in a heartbeat's response does not prove that the follower's entries are
        // durable, or that they match. Its commit index does.
        if (firstIndex != RaftLog.INVALID_LOG_INDEX) {
          follower.updateMatchIndex(reply.getNextIndex() - 1);
          follower.increaseNextIndex(reply.getNextIndex());
          getLeaderState().onFollowerSuccessAppendEntries(follower);
        } else if (needsSnapshot || getLeaderState().isFollowerBootstrapping(follower)) {
          // The follower may have installed a snapshot, or caught up, without this sender's
          // knowledge.
          long committed =
              Math.min(reply.getFollowerCommit(), getRaftLog().getLastCommittedIndex());
          if (follower.getNextIndex() == RaftLog.LEAST_VALID_LOG_INDEX) {
            // After a crash, a learner's commit index is behind its log, and the entries in between
            // may have been purged here. The next request's consistency check verifies this guess.
            follower.updateNextIndex(Math.min(reply.getNextIndex(), getRaftLog().getNextIndex()));
          }
          follower.updateMatchIndex(committed);
          follower.updateNextIndex(committed + 1);
        }
      }
      case INCONSISTENCY ->
          follower.setNextIndex(getNextIndexForInconsistency(firstIndex, reply.getNextIndex()));
      case NOT_LEADER -> {
        var _ = onFollowerTerm(reply.getTerm());
      }
      case UNRECOGNIZED -> throw new IllegalStateException("unrecognized result in " + reply);
    }
    getLeaderState().onAppendEntriesReply(this, reply);
  }

  private void installIfReady() throws IOException {
    Snapshot latest = stateMachine().snapshots.getLatestSnapshot();
    if (!sendsSnapshot || latest == null) {
      return;
    }
    DownloadProgress download = report.getDownload();
    TermIndex last = TermIndex.valueOf(download.getTerm(), download.getIndex());
    if (!report.hasDownload()) {
      push(latest);
    } else if (download.getComplete()
        && isDownloadUsable(latest)
        && last.equals(termIndex(last.getIndex()))) {
      // The terms are compared because the snapshot may come from a node that follows a later
      // leader.
      var withoutFiles =
          SnapshotChunkProto.newBuilder()
              .setRequestId("downloaded")
              .setTermIndex(last.toProto())
              .setDone(true);
      var _ =
          install(
              newInstallSnapshotNotificationRequest(last).toBuilder()
                  .setSnapshotChunk(withoutFiles)
                  .build());
    }
  }

  /** Sends a whole snapshot to a follower before version 1.5, which cannot download it. */
  private void push(Snapshot snapshot) throws IOException {
    for (InstallSnapshotRequestProto piece :
        newInstallSnapshotRequests(UUID.randomUUID().toString(), snapshot)) {
      stateMachine().snapshots.leases.renewIndefinitely(snapshot.path);
      recordPosition(snapshot.getIndex());
      FileChunkProto chunk = piece.getSnapshotChunk().getFileChunks(0);
      Path file = snapshot.path.resolve(Path.of(chunk.getFilename()).getFileName());
      if (chunk.getOffset() == 0 && RocksStores.isTable(file)) {
        replica.verify(file);
      }
      if (!install(piece)) {
        return;
      }
    }
  }

  /** Sends a snapshot request, and returns whether the follower expects another one. */
  private boolean install(InstallSnapshotRequestProto request) throws IOException {
    getFollower().updateLastRpcSendTime(false);
    var reply = InstallSnapshotReplyProto.parseFrom(call(RaftMethod.INSTALL, request));
    boolean isInstalled = reply.getResult() == InstallSnapshotResult.ALREADY_INSTALLED;
    if (!isInstalled && !reply.getServerReply().getSuccess()) {
      var _ = onFollowerTerm(reply.getTerm());
      return false;
    }
    if (!isInstalled && !request.getSnapshotChunk().getDone()) {
      return true;
    }
    TermIndex last = TermIndex.valueOf(request.getSnapshotChunk().getTermIndex());
    getFollower().setSnapshotIndex(last.getIndex());
    lastSent = last;
    needsSnapshot = false;
    sendsSnapshot = false;
    return false;
  }

  private byte[] call(RaftMethod method, MessageLite request) throws IOException {
    byte[] response =
        connection()
            .call(
                method.number,
                request.getSerializedSize(),
                request::writeTo,
                getFollower()::updateLastRpcResponseTime);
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
    reader.release();
    // Judge the follower anew once its replica responds. A stopped one does not report its
    // download.
    needsSnapshot = false;
    sendsSnapshot = false;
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
        && !needsSnapshot
        && getRaftLog().getLastCommittedIndex() > notifiedIndex
        && System.nanoTime() - graceUntilNanos >= 0;
  }

  /** Waits until there is something to send. A wake-up before the wait begins is not lost. */
  private void rest() {
    if (sendsSnapshot) {
      // Poll the download, however long the heartbeat interval is.
      LockSupport.parkNanos(
          this,
          Math.min(BUSY_HEALTH_NANOS, TimeUnit.MILLISECONDS.toNanos(getHeartbeatWaitTimeMs())));
      return;
    }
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

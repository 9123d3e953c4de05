package org.raftbroker.engine.subscription.pattern;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.UnsafeByteOperations;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchMode;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.MatchedMessage;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.read.LostHistory;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the messages that match a pattern from this node's replicas, for its own subscribers and
 * for other nodes. Thread-safe and non-blocking.
 */
public final class PatternReader implements ApplyListener, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(PatternReader.class);

  /**
   * A read stops once its messages reach this size, which is about the amount that a client
   * connection accepts at once.
   */
  static final int MAX_BYTES = 64 * 1024;

  /**
   * The size limit of a poll result. It is small, because every subscription may hold a result in
   * memory at the same time.
   */
  private static final int MAX_POLL_BYTES = 4 * 1024;

  /**
   * The long-poll timeout. A read that finds no messages returns after this time, so that the
   * subscription can report progress.
   */
  static final Duration WAIT = Duration.ofSeconds(3);

  private final ReplicatedShards all;
  private final List<ReplicatedShard> shards;
  private final List<JournalWaiters> waiters;
  private final Scheduler reads;

  /** Runs scans on dedicated threads, so that their many disk reads delay no journal read. */
  private final Scheduler scans;

  // Limits concurrent reads. The wait queue needs no bound, because each subscription has at most
  // one read in flight per shard, and one that it has abandoned.
  private final FairLimiter readTurns;
  private final FairLimiter scanTurns;

  public PatternReader(ReplicatedShards shards, Scheduler scheduler) {
    this.reads = scheduler.fork("pattern-read", Scheduler.READ_THREADS);
    this.scans = scheduler.fork("pattern-scan", 2);
    this.readTurns = new FairLimiter(reads, 4, Integer.MAX_VALUE);
    this.scanTurns = new FairLimiter(scans, 2, Integer.MAX_VALUE);
    this.all = shards;
    this.shards = shards.map(shard -> shard);
    this.waiters = shards.map(shard -> new JournalWaiters());
    shards.afterSplits(() -> waiters.forEach(JournalWaiters::skippedAhead));
  }

  /**
   * Returns the next messages after a position, including expired ones. Errors are returned in the
   * response.
   */
  public CompletableFuture<MatchResponse> read(MatchRequest request) {
    return inTurn(SubjectPattern.accepted(request.getPattern()), () -> readNow(request))
        .thenApply(response -> withNextMode(response, request.getMode()))
        .exceptionally(PatternReader::rejection)
        // Check for a split after the read, because a position beyond a split would make the caller
        // miss the new shard's messages.
        .thenApply(reply -> missesASplit(request) ? shardCount() : reply);
  }

  /**
   * Sets the mode of the caller's next request. While responses are large, the caller continues
   * reading without polling in between.
   */
  private static MatchResponse withNextMode(MatchResponse response, MatchMode mode) {
    return isRead(mode) && response.getSerializedSize() > MAX_POLL_BYTES
        ? response.toBuilder().setNextMode(mode).build()
        : response;
  }

  /** Returns whether a mode reads a backlog instead of waiting for new messages. */
  static boolean isRead(MatchMode mode) {
    return mode == MatchMode.MATCH_MODE_READ || mode == MatchMode.MATCH_MODE_COLD_READ;
  }

  private static CompletableFuture<MatchResponse> backlogAt(
      ShardPosition position, boolean isCold) {
    return completedFuture(
        MatchResponse.newBuilder()
            .setNext(position)
            .setNextMode(isCold ? MatchMode.MATCH_MODE_COLD_READ : MatchMode.MATCH_MODE_READ)
            .build());
  }

  private CompletableFuture<MatchResponse> inTurn(
      SubjectPattern pattern, Supplier<CompletableFuture<MatchResponse>> read) {
    return readTurns.start(tenantOf(pattern), read);
  }

  /** Returns a limiter whose waiting tasks start on the read threads. */
  FairLimiter newLimiter(int permits) {
    return new FairLimiter(reads, permits, Integer.MAX_VALUE);
  }

  String tenantOf(SubjectPattern pattern) {
    return shards.get(0).tenants().nameOf(pattern);
  }

  private boolean missesASplit(MatchRequest request) {
    Layout known = all.layout();
    int shard = request.getShard();
    return shard >= 0
        && shard < known.count()
        && known.range(shard).modulus() > expected(request).modulus();
  }

  /**
   * Returns the hash range that the caller expects the shard to own. The replica's range may be
   * larger.
   */
  private HashRange expected(MatchRequest request) {
    int count = Math.max(request.getShards(), request.getShard() + 1);
    return Layout.of(all.layout().first()).atLeast(count).range(request.getShard());
  }

  private MatchResponse shardCount() {
    return MatchResponse.newBuilder().setShards(all.layout().count()).build();
  }

  private static MatchResponse rejection(Throwable failure) {
    if (BrokerException.reasonOf(failure) == null
        && !(failure.getCause() instanceof StoreException)) {
      log.atError().setCause(failure).log("reading a pattern failed unexpectedly");
    }
    return MatchResponse.newBuilder()
        .setRefusal(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE).toProto())
        .build();
  }

  private CompletableFuture<MatchResponse> readNow(MatchRequest request) {
    ReplicatedShard shard = Shards.get(shards, request.getShard());
    if (missesASplit(request)) {
      return completedFuture(shardCount());
    }
    if (!shard.status().servesLocally()) {
      throw new BrokerException(
          Reason.REPLICA_UNAVAILABLE,
          "shard " + shard.number() + " has no serving replica; retry later or on another node");
    }
    if (!request.hasFrom()) {
      return shard
          .local()
          .readBarrier()
          .thenApply(done -> nothingBefore(shard.reader().journalEnd()));
    }
    OptionalLong point = LostHistory.rollbackOf(shard.reader(), request.getReceivedMillis());
    if (point.isPresent()) {
      return completedFuture(
          MatchResponse.newBuilder().setRecoveryPointMillis(point.getAsLong()).build());
    }
    SubjectPattern pattern = SubjectPattern.accepted(request.getPattern());
    HashRange range = expected(request);
    ShardPosition from = request.getFrom();
    MatchMode mode = request.getMode();
    long wanted = request.getWantedLogIndex() == 0 ? Long.MAX_VALUE : request.getWantedLogIndex();
    if (from.getUntilMillis() != 0 && mode == MatchMode.MATCH_MODE_POLL) {
      return backlogAt(from, true);
    }
    return from.getUntilMillis() != 0
        ? reach(shard, from.getUntilMillis())
            .thenCompose(reached ->
                scanTurns.compose(
                    tenantOf(pattern), new ScanRead(shard, pattern, range, from, scans)::messages))
        : follow(shard, pattern, range, fromProto(from), mode, isRead(mode) ? 0 : wanted);
  }

  /** Reads the journal. If it has no messages and ends below {@code waitsBelow}, waits for some. */
  private CompletableFuture<MatchResponse> follow(
      ReplicatedShard shard,
      SubjectPattern pattern,
      HashRange range,
      JournalPosition from,
      MatchMode mode,
      long waitsBelow) {
    // Register before the read, so that no entry is missed in between.
    JournalWaiters.Waiter waiter = waiters.get(shard.number()).await(pattern);
    boolean waits = false;
    try {
      JournalPage page = shard.reader().journal(from, pattern, range, JournalRead.MAX_RANGES);
      if (page == null) {
        return completedFuture(
            MatchResponse.newBuilder()
                .setNext(ScanRead.since(from.timeMillis(), shard.reader()))
                .build());
      }
      waits = page.ranges().isEmpty() && page.isLast() && page.next().logIndex() < waitsBelow;
      if (!waits) {
        JournalRead read = new JournalRead(shard, page);
        return mode == MatchMode.MATCH_MODE_POLL && read.bytes() > MAX_POLL_BYTES
            ? backlogAt(toProto(from), read.needsArchive())
            : read.messages();
      }
      Scheduler.Timer timeout = reads.schedule(WAIT, waiter::close);
      return waiter
          .position()
          .thenCompose(quietUpTo -> {
            timeout.cancel();
            return inTurn(
                pattern,
                () -> follow(shard, pattern, range, page.next().atLeast(quietUpTo), mode, 0));
          });
    } finally {
      if (!waits) {
        waiter.close();
      }
    }
  }

  /**
   * Waits for this replica to catch up, which is necessary if the scan started on a replica that
   * was further ahead.
   */
  private static CompletableFuture<Void> reach(ReplicatedShard shard, long timeMillis) {
    return shard.reader().lastTimeMillis() < timeMillis
        ? shard.local().readBarrier()
        : completedFuture(null);
  }

  private static MatchResponse nothingBefore(JournalPosition next) {
    return MatchResponse.newBuilder().setNext(toProto(next)).build();
  }

  static JournalPosition fromProto(ShardPosition position) {
    return new JournalPosition(
        position.getTimeMillis(), position.getLogIndex(), position.getOffset());
  }

  static ShardPosition toProto(JournalPosition position) {
    return ShardPosition.newBuilder()
        .setTimeMillis(position.timeMillis())
        .setLogIndex(position.logIndex())
        .setOffset(position.offset())
        .build();
  }

  static MatchedMessage matched(StoredMessage message, ShardPosition after) {
    return MatchedMessage.newBuilder()
        .setSubject(message.subject().name())
        .setMessage(UnsafeByteOperations.unsafeWrap(message.frame()))
        .setAfter(after)
        .build();
  }

  @Override
  public void onApplied(int shard, List<StoredMessage> messages) {
    try {
      waiters.get(shard).applied(messages, shards.get(shard).reader()::journalEnd);
    } catch (StoreException e) {
      onSkippedAhead(shard); // the replica is not serving, so wake all readers
    }
  }

  @Override
  public void onSkippedAhead(int shard) {
    waiters.get(shard).skippedAhead();
  }

  @Override
  public void onReplicaChanged(int shard) {
    onSkippedAhead(shard);
  }

  @Override
  public void close() {
    reads.close();
    scans.close();
  }
}

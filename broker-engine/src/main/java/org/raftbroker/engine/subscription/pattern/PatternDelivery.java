package org.raftbroker.engine.subscription.pattern;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.protobuf.ByteString;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.InvalidProtocolBufferException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Broadcasts;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.DeliveryObserver;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.engine.subscription.pattern.PatternSubscription.For;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.PatternIndex;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchMode;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.PatternPosition;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;

/** This node's pattern subscriptions. Thread-safe and non-blocking. */
public final class PatternDelivery {
  /**
   * The timeout for retrying reads across a shard's replicas, which is longer than a leader
   * election.
   */
  private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final Duration RETRY = Duration.ofMillis(100);

  /** Maximum number of reads per limiter that may be in flight or waiting for an event loop. */
  static final int MAX_READS = 4;

  /** A client for the replicas on other nodes. */
  public interface RemoteReplicas {
    /** Returns the other members that have a replica of a shard. */
    List<String> members(int shard);

    /**
     * Calls {@link PatternReader#read} on a member; fails if the member does not respond in time.
     */
    CompletableFuture<MatchResponse> read(String memberId, MatchRequest request);
  }

  final InstantSource clock;
  final Scheduler scheduler;
  final DeliveryObserver observer;

  final Shards shards;
  private final PatternReader here;
  private final RemoteReplicas elsewhere;

  // Local reads have their own limiter, so that a slow archive or peer does not delay them.
  private final FairLimiter localReads;
  private final FairLimiter slowReads;

  private final Broadcasts broadcasts;

  // The index of the remote replica to query. Advanced after each failure.
  private final AtomicIntegerArray turns = new AtomicIntegerArray(Layout.MAX_SHARDS);

  // Guarded by "this".
  private final PatternIndex<PatternSubscription> subscriptions = new PatternIndex<>();
  private @Nullable BrokerException ended;

  /** Creates the instance. The clock determines which messages have expired. */
  public PatternDelivery(
      Shards shards,
      PatternReader here,
      RemoteReplicas elsewhere,
      InstantSource clock,
      Scheduler scheduler,
      DeliveryObserver observer) {
    this.shards = shards;
    this.here = here;
    this.elsewhere = elsewhere;
    this.localReads = here.newLimiter(MAX_READS);
    this.slowReads = here.newLimiter(MAX_READS);
    this.clock = clock;
    this.scheduler = scheduler;
    this.observer = observer;
    this.broadcasts = new Broadcasts(observer);
  }

  /**
   * Starts a subscription as {@link Delivery#subscribe} does. Nothing is sent until {@link
   * PatternSubscription#onReady} is called.
   *
   * @throws BrokerException {@link Reason#START_INVALID} if the start is a message ID, or a
   *     position that this cluster did not issue
   */
  public CompletableFuture<PatternSubscription> subscribe(
      SubjectPattern pattern, Start start, boolean progress, Outbound outbound) {
    return subscribe(pattern, start, progress ? For.CLIENT_WITH_PROGRESS : For.CLIENT, outbound);
  }

  /** Like {@link #subscribe}, but ends as {@link Delivery#read} does. */
  public CompletableFuture<PatternSubscription> read(
      SubjectPattern pattern, Start start, Outbound outbound) {
    return subscribe(pattern, start, For.READER, outbound);
  }

  private CompletableFuture<PatternSubscription> subscribe(
      SubjectPattern pattern, Start start, For whom, Outbound outbound) {
    return position(start)
        .thenApplyAsync(
            from -> add(new PatternSubscription(this, pattern, from, whom, outbound)),
            outbound.executor());
  }

  private CompletableFuture<PatternPosition> position(Start start) {
    return switch (start) {
      case Start.New _ -> newest();
      case Start.Earliest _ -> atTime(0);
      case Start.FromTime from -> atTime(from.millis());
      case Start.FromPosition from -> resumed(decode(from.position()));
      case Start.FromId _ ->
          throw new BrokerException(
              Reason.START_INVALID,
              "from_id requires a single subject; start a pattern subscription from new"
                  + " messages, the earliest message, a time or a position",
              Map.of("field", "from_id"));
    };
  }

  private CompletableFuture<PatternPosition> resumed(PatternPosition position) {
    // If the position has more shards than the local layout, query the shards, because the node
    // that issued the position may have learned of a split first.
    return position.getShardsCount() <= shards.layout().count()
        ? completedFuture(position)
        : newest().thenApply(now -> withoutUndoneSplits(position, now.getShardsCount()));
  }

  private CompletableFuture<PatternPosition> atTime(long millis) {
    ShardPosition atTime = PatternReader.toProto(JournalPosition.at(millis));
    return completedFuture(
        PatternPosition.newBuilder()
            .addAllShards(Collections.nCopies(shards.layout().count(), atTime))
            .build());
  }

  /**
   * Adapts a position after a restore has undone splits. Each child shard's position is merged into
   * its parent's position, using the earlier of the two times.
   */
  private PatternPosition withoutUndoneSplits(PatternPosition position, int count) {
    PatternPosition.Builder merged = position.toBuilder();
    for (int child = position.getShardsCount() - 1; child >= count; child--) {
      int parent = shards.layout().parentOf(child).number();
      long timeMillis =
          Math.min(
              merged.getShards(parent).getTimeMillis(), merged.getShards(child).getTimeMillis());
      long receivedMillis =
          Math.max(
              merged.getShards(parent).getReceivedMillis(),
              merged.getShards(child).getReceivedMillis());
      merged
          .setShards(
              parent,
              ShardPosition.newBuilder()
                  .setTimeMillis(timeMillis)
                  .setReceivedMillis(receivedMillis))
          .removeShards(child);
    }
    return merged.build();
  }

  /** Returns the position after everything that was acknowledged before the call. */
  CompletableFuture<PatternPosition> newest() {
    return shards.withLayout(layout -> newest(layout.count()));
  }

  private CompletableFuture<PatternPosition> newest(int count) {
    List<CompletableFuture<ShardPosition>> parts =
        IntStream.range(0, count)
            .mapToObj(shard -> MatchRequest.newBuilder().setShard(shard).setShards(count).build())
            .map(request -> retry(() -> read(request)).thenApply(MatchResponse::getNext))
            .toList();
    return CompletableFuture.allOf(parts.toArray(CompletableFuture[]::new))
        .thenApply(done ->
            PatternPosition.newBuilder()
                .addAllShards(parts.stream().map(CompletableFuture::join).toList())
                .build());
  }

  private PatternPosition decode(ByteString bytes) {
    PatternPosition position;
    try {
      position = DiscardUnknownFieldsParser.wrap(PatternPosition.parser()).parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      position = PatternPosition.getDefaultInstance(); // rejected below
    }

    if (position.getShardsCount() < shards.layout().first()
        || position.getShardsCount() > Layout.MAX_SHARDS
        || !position.getShardsList().stream().allMatch(PatternDelivery::isValid)) {
      throw new BrokerException(
          Reason.START_INVALID,
          "from_position is not a valid position in this cluster; copy it from a message"
              + " or a progress frame",
          Map.of("field", "from_position"));
    }
    return position;
  }

  private static boolean isValid(ShardPosition part) {
    return (part.getTimeMillis()
                | part.getLogIndex()
                | part.getOffset()
                | part.getUntilMillis()
                | part.getNextId())
            >= 0
        && part.getSubjectBytes().size() <= Subject.MAX_BYTES;
  }

  /** Runs a read and delivers its result. All reads except polls first wait for a permit. */
  CompletableFuture<Void> limit(
      SubjectPattern pattern, MatchRequest request, Supplier<CompletableFuture<Void>> delivery) {
    if (!PatternReader.isRead(request.getMode())) {
      return delivery.get();
    }
    boolean isLocal =
        request.getMode() == MatchMode.MATCH_MODE_READ
            && shards.get(request.getShard()).status().servesLocally();
    return (isLocal ? localReads : slowReads).composeInline(here.tenantOf(pattern), delivery);
  }

  /** Reads this node's replica if it is serving, otherwise a remote replica. */
  CompletableFuture<MatchResponse> read(MatchRequest request) {
    int shard = request.getShard();
    int turn = turns.get(shard);
    List<String> members =
        shards.get(shard).status().servesLocally() ? List.of() : elsewhere.members(shard);
    return (members.isEmpty()
            ? here.read(request)
            : elsewhere.read(members.get(Math.floorMod(turn, members.size())), request))
        .thenCompose(reply -> {
          shards.extendTo(reply.getShards());
          return reply.hasRefusal()
              ? failedFuture(BrokerException.of(reply.getRefusal()))
              : completedFuture(reply);
        })
        .whenComplete((response, failure) -> {
          if (failure != null) {
            turns.compareAndSet(shard, turn, turn + 1);
          }
        });
  }

  /**
   * Retries a read, and fails with a {@link BrokerException} after a timeout that is longer than a
   * leader election.
   */
  <T extends @Nullable Object> CompletableFuture<T> retry(Supplier<CompletableFuture<T>> attempt) {
    return retry(attempt, 0);
  }

  /**
   * @param failedNanos the time of the first failure, or 0 if no attempt has failed
   */
  private <T extends @Nullable Object> CompletableFuture<T> retry(
      Supplier<CompletableFuture<T>> attempt, long failedNanos) {
    return attempt
        .get()
        .exceptionallyCompose(failure -> {
          long sinceNanos = failedNanos == 0 ? scheduler.nanoTime() | 1 : failedNanos;
          return scheduler.nanoTime() - sinceNanos > TIMEOUT_NANOS
              ? failedFuture(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE))
              : scheduler.after(RETRY).thenCompose(over -> retry(attempt, sinceNanos));
        });
  }

  /** Returns how many shards each subscription polls. */
  public int shardCount() {
    return shards.layout().count();
  }

  private synchronized PatternSubscription add(PatternSubscription subscription) {
    if (ended != null) {
      throw ended;
    }
    subscriptions.add(subscription.pattern, subscription);
    return subscription;
  }

  synchronized void remove(PatternSubscription subscription) {
    subscriptions.remove(subscription.pattern, subscription);
  }

  /**
   * Hands an ephemeral message to the subscriptions that match, as {@link Delivery#broadcast} does.
   */
  public synchronized CompletableFuture<Integer> broadcast(Subject subject, byte[] frame) {
    List<Outbound> transports = new ArrayList<>();
    subscriptions.forEachMatch(
        subject,
        subscription -> {
          if (subscription.receivesBroadcasts()) {
            transports.add(subscription.outbound());
          }
        });
    return broadcasts.send(frame, transports);
  }

  public synchronized int subscriptions() {
    return subscriptions.values().size();
  }

  /**
   * Ends all current subscriptions with {@code reason}, and ends future subscriptions immediately.
   */
  public synchronized void endAll(BrokerException reason) {
    ended = reason;
    subscriptions.values().forEach(subscription -> subscription.end(reason));
  }
}

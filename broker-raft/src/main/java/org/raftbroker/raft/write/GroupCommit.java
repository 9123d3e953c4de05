package org.raftbroker.raft.write;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.Linger;
import org.raftbroker.time.Scheduler;

/**
 * Batches this node's requests for one shard into submissions, and retries each submission at the
 * leader until it has been applied exactly once. On the leader, the next submission accumulates
 * while the previous submission is in flight. Other nodes pipeline a few submissions, because a
 * submission that waited for the previous response would just miss the next log entry. An idle
 * shard sends immediately. Callers bound the queue by admitting requests before they read them.
 *
 * <p>Retries are safe because a submission is identified by its origin (a producer session ID) and
 * sequence number, and the shard applies each submission once and in order. A submission's outcome
 * is unknown only if this node abandons it. Later submissions then use a new origin, because the
 * shard would keep waiting for the old origin's missing sequence number.
 *
 * <p>Thread-safe. State is guarded by "this". No future is completed while the lock is held,
 * because completions run callbacks.
 */
final class GroupCommit implements SplitHandOff.Sender {
  /** Maximum number of submissions in flight: half of the shard's deduplication window. */
  private static final int MAX_IN_FLIGHT = OriginState.WINDOW / 2;

  /**
   * The idle time after which this node starts a new producer session (origin). It is well below
   * the one hour after which the shard expires idle sessions.
   */
  private static final long ORIGIN_IDLE_NANOS = TimeUnit.MINUTES.toNanos(10);

  /**
   * Minimum interval between pipelined submissions. Below it, they cost more time than they save.
   */
  private static final long MIN_SPACING_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  /** A shard counts as stalled when a submission has been in flight for this long. */
  private static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long FIRST_RETRY_MILLIS = 5;
  private static final long MAX_RETRY_MILLIS = 100;
  private static final Duration TICK = Duration.ofMillis(50);

  final SplitHandOff splits = new SplitHandOff(this);

  private final int shard;
  private final WriteContext context;
  private final GroupCommitConfig config;
  private final Scheduler timer;
  private final LeaderSearch leaders;
  private final EntryQueue entries;

  private final Supplier<Tenants> tenants;
  private final RequestQueue queue;
  private final Deque<InFlightBatch> inFlightBatches = new ArrayDeque<>();
  private final Linger linger;

  private long origin;
  private long nextSequence;
  private long lastSentNanos;
  private long retryMillis = FIRST_RETRY_MILLIS;
  private long roundTripNanos; // a moving average
  private boolean retrying;
  private boolean ticking;
  private boolean closed;

  GroupCommit(
      int shard,
      WriteContext context,
      LeaderSearch leaders,
      EntryQueue entries,
      ApplyCost cost,
      Supplier<Tenants> tenants) {
    this.tenants = tenants;
    this.queue = new RequestQueue(context.groupCommit(), cost);

    this.shard = shard;
    this.context = context;
    this.config = context.groupCommit();
    this.leaders = leaders;
    this.entries = entries;
    this.timer = context.timer();
    this.linger = new Linger(timer, this::sendWaiting);
    startSession();
    this.lastSentNanos = timer.nanoTime();
  }

  CompletableFuture<Outcome> publish(List<NewMessage> messages, @Nullable PublishFence fence) {
    List<Request> parts = new ArrayList<>(1);
    int from = 0;
    int bytes = 0;
    for (int i = 0; i < messages.size(); i++) {
      int estimatedBytes = messages.get(i).estimatedBytes();
      boolean full =
          bytes + estimatedBytes > config.maxBatchBytes() || i - from == config.maxBatchMessages();
      if (i > from && full) {
        parts.add(new Request(messages.subList(from, i), null, bytes, deadline(), fence));
        from = i;
        bytes = 0;
      }
      bytes += estimatedBytes;
    }
    parts.add(new Request(messages.subList(from, messages.size()), null, bytes, deadline(), fence));
    return add(parts);
  }

  CompletableFuture<Outcome> submit(SingleCommand command) {
    return add(
        List.of(new Request(List.of(), command, command.estimatedBytes(), deadline(), null)));
  }

  private long deadline() {
    return timer.nanoTime() + config.commitTimeout().toNanos();
  }

  private CompletableFuture<Outcome> add(List<Request> parts) {

    List<Attempt> attempts;
    Tenants current = tenants.get();
    synchronized (this) {
      queue.use(current);
      BrokerException rejection = rejection();
      if (rejection != null) {
        return CompletableFuture.failedFuture(rejection);
      }
      enqueue(splits.route(parts), false);
      attempts = sendReady();
    }
    attempts.forEach(this::follow);
    return Request.joined(parts);
  }

  @Override
  public void enqueue(List<Request> requests, boolean inFront) {
    queue.add(inFront ? requests : rejectFenced(requests), inFront);
    tickLater();
  }

  /** Fails the requests that would overtake a failed message, and returns the other requests. */
  private List<Request> rejectFenced(List<Request> requests) {
    List<Request> admitted = new ArrayList<>(requests.size());
    for (Request request : requests) {
      PublishFence fence = request.fence();
      BrokerException cause = fence == null ? null : fence.check(request.messages());
      if (cause == null) {
        admitted.add(request);
      } else {
        timer.execute(() -> request.outcome().completeExceptionally(cause));
      }
    }
    return admitted;
  }

  /** Fences the subjects of requests that will not be sent again. */
  private void fence(List<Request> dropped, BrokerException cause) {
    boolean hasFenced = false;
    for (Request request : dropped) {
      if (request.fence() != null) {
        request.fence().fence(request.messages(), cause);
        hasFenced = true;
      }
    }
    if (hasFenced) {
      enqueue(drain(), false);
    }
  }

  @Override
  public List<Request> drain() {
    return queue.removeWhile(request -> true);
  }

  @Override
  public void sendSoon() {
    timer.execute(this::sendWaiting);
  }

  private long inFlightBytes() {
    long bytes = 0;
    for (InFlightBatch inFlight : inFlightBatches) {
      bytes += inFlight.batch.selection.bytes;
    }
    return bytes;
  }

  private @Nullable BrokerException rejection() {
    if (closed) {
      return new BrokerException(
          Reason.SHUTTING_DOWN, "this node is shutting down; retry on another node");
    }

    if (queue.isEmpty()
        && inFlightBatches.isEmpty()
        && leaders.leaderlessMillis() > context.leaderlessTimeoutMillis()) {
      return leaderless();
    }
    return null;
  }

  private BrokerException leaderless() {
    String problem = leaders.problem();
    String own = leaders.ownProblem();
    return problem == null
        ? new BrokerException(
            Reason.NO_QUORUM,
            String.format(
                "shard %s has had no leader for %s ms: too few of its replicas are up or reachable"
                    + " from this node%s; retry later",
                shard, leaders.leaderlessMillis(), own == null ? "" : "; local replica: " + own))
        : new BrokerException(Reason.REPLICA_UNAVAILABLE, problem);
  }

  /** Requeues a batch that can never be applied, along with the later batches that depend on it. */
  private void requeue(InFlightBatch rejected) {
    InFlightBatch last;
    do {
      last = inFlightBatches.removeLast();
      enqueue(last.batch.selection.requests, true);
    } while (last != rejected);
    startSession();
  }

  // -- sending: under the lock, so that submissions are sent in sequence order

  private List<Attempt> sendReady() {
    if (!splits.advance(inFlightBatches.isEmpty())
        || queue.isEmpty()
        || (inFlightBatches.isEmpty() && linger.shouldLinger(queue.messages(), queue.bytes()))) {
      return List.of();
    }
    long now = timer.nanoTime();
    if (inFlightBatches.isEmpty() && now - lastSentNanos > ORIGIN_IDLE_NANOS) {
      startSession();
    }
    lastSentNanos = now;
    List<Attempt> attempts = new ArrayList<>(1);
    while (!queue.isEmpty() && (inFlightBatches.isEmpty() || mayPipeline(now))) {
      InFlightBatch inFlight = new InFlightBatch(takeBatch(), now);
      inFlightBatches.add(inFlight);
      if (inFlightBatches.size() > 1 && !inFlightBatches.peek().inProgress) {
        break; // earlier batches await a retry, which will also send this batch
      }
      attempt(inFlight, attempts);
    }
    return attempts;
  }

  /**
   * Returns whether a submission may be sent while others are in flight. In-flight data must be
   * limited because a submission with large messages can far exceed the batch size, and the leader
   * holds all nodes' submissions in memory.
   */
  private boolean mayPipeline(long now) {
    InFlightBatch last = inFlightBatches.getLast();
    // Count from the oldest submission, whose outcome must stay in the deduplication window even if
    // later responses overtake it.
    if (nextSequence - inFlightBatches.getFirst().batch.submission.sequence() >= MAX_IN_FLIGHT
        || last.batch.selection.isCostly) {
      return false;
    }
    if (queue.bytes() >= config.maxBatchBytes()) {
      return inFlightBytes() < (long) MAX_IN_FLIGHT * config.maxBatchBytes();
    }
    // Spread small submissions over a round trip. No timer sends the remainder, because that would
    // split synchronous publishers, which arrive together, into many submissions.
    return last.inProgress
        && !context.selfId().equals(last.sentTo)
        && inFlightBytes() <= config.maxBatchBytes() / MAX_IN_FLIGHT
        && now - last.startNanos >= Math.max(MIN_SPACING_NANOS, roundTripNanos / MAX_IN_FLIGHT);
  }

  private int pendingMessages() {
    int messages = queue.messages();
    for (InFlightBatch inFlight : inFlightBatches) {
      messages += inFlight.batch.submission.command().messageCount();
    }
    return messages;
  }

  private void sendWaiting() {
    List<Attempt> attempts;
    synchronized (this) {
      attempts = sendReady();
    }
    attempts.forEach(this::follow);
  }

  private Batch takeBatch() {
    RequestQueue.Selection selection = queue.select();
    List<NewMessage> messages = new ArrayList<>();
    List<SingleCommand> commands = new ArrayList<>();
    for (Request next : selection.requests) {
      messages.addAll(next.messages());
      if (next.command() != null) {
        commands.add(next.command());
      }
    }
    Command command =
        switch (commands.size()) {
          case 0 -> new AppendBatch(messages);
          case 1 -> commands.get(0);
          default -> new CommandBatch(commands);
        };
    return new Batch(new Submission(origin, nextSequence++, command), selection);
  }

  /** Sends a batch if the leader is known; otherwise schedules a retry. */
  private void attempt(InFlightBatch inFlight, List<Attempt> attempts) {
    inFlight.inProgress = false;
    inFlight.oldestAtAttempt = inFlight == inFlightBatches.peek();
    if (leaders.leads()) {
      inFlight.inProgress = true;
      inFlight.sentTo = context.selfId();
      attempts.add(
          new Attempt(inFlight, ++inFlight.attempts, entries.add(inFlight.batch.submission)));
      return;
    }
    String leader = leaders.leaderId();
    if (leader != null && !leader.equals(context.selfId())) {
      inFlight.inProgress = true;
      inFlight.sentTo = leader;
      attempts.add(
          new Attempt(
              inFlight,
              ++inFlight.attempts,
              leaders
                  .forward(leader, List.of(inFlight.batch.submission))
                  .thenApply(outcomes -> outcomes.get(0))));
      return;
    }
    retryLater();
  }

  private void follow(Attempt attempt) {
    var _ = attempt.outcome.whenComplete((outcome, failure) -> finish(attempt, outcome, failure));
  }

  // -- outcomes

  private void finish(Attempt attempt, @Nullable Outcome outcome, @Nullable Throwable failure) {
    InFlightBatch inFlight = attempt.inFlight;
    List<InFlightBatch> done = List.of();
    List<Attempt> attempts = List.of();
    BrokerException lost = null;
    int shards = 0;
    synchronized (this) {
      boolean isApplied = outcome != null && outcome.isApplied();
      inFlight.rejections += outcome != null && !isApplied ? 1 : 0;
      if (!inFlightBatches.contains(inFlight)
          || (!isApplied && attempt.number < inFlight.attempts)) {
        return; // already completed, abandoned, or resent to the next leader
      }
      inFlight.inProgress = false;
      if (isApplied) {
        inFlightBatches.remove(inFlight);
        linger.responded(
            inFlight.batch.submission.command().messageCount(),
            pendingMessages(),
            inFlight.startNanos);
        roundTripNanos += (timer.nanoTime() - inFlight.startNanos - roundTripNanos) / 8;
        inFlight.outcome = outcome;
        done = List.of(inFlight);
        retryMillis = FIRST_RETRY_MILLIS;
        attempts = sendReady();
      } else if (outcome != null && outcome.equals(Outcome.MOVED)) {
        if (splits.mayHaveMoved(inFlight.batch.submission.command())) {
          requeue(inFlight);
          shards = splits.awaitSplit();
        } else { // a caller bug, which must not be mistaken for another split
          lost =
              new BrokerException(
                  Reason.SHARD_INVALID,
                  "shard " + shard + " received a subject that belongs to another shard");
          done = abandonBatches(lost);
        }
        attempts = sendReady();
      } else if (outcome != null && inFlight.oldestAtAttempt) {
        // The rejection was not caused by a sequence gap. Either this submission is too costly for
        // one entry, or a clock jump made the shard expire the producer session.
        if (inFlight.attempts > inFlight.rejections) {
          lost =
              new BrokerException(
                  Reason.TIMED_OUT,
                  "shard "
                      + shard
                      + " can no longer determine whether the request was applied; retry");
          done = abandonBatches(lost);
        } else {
          requeue(inFlight);
          queue.shrinkBatches(inFlight.batch.selection.requests);
        }
        attempts = sendReady();
      } else {
        retryLater();
      }
    }
    if (shards > 0) {
      splits.announce(shards);
    }
    if (failure != null) {
      context.observer().onRetry(shard, String.valueOf(failure.getMessage()));
    }
    for (InFlightBatch one : done) {
      one.batch.reply(one.outcome, lost);
    }
    attempts.forEach(this::follow);
  }

  private void retryLater() {
    if (!retrying) {
      retrying = true;
      timer.schedule(Duration.ofMillis(retryMillis), this::retry);
      retryMillis = Math.min(2 * retryMillis, MAX_RETRY_MILLIS);
    }
  }

  private void retry() {
    List<Attempt> attempts = new ArrayList<>();
    synchronized (this) {
      retrying = false;
      for (InFlightBatch inFlight : inFlightBatches) {
        if (!inFlight.inProgress) {
          attempt(inFlight, attempts);
        }
      }
    }
    attempts.forEach(this::follow);
  }

  // -- timers

  private void tickLater() {
    if (!ticking && (!queue.isEmpty() || !inFlightBatches.isEmpty())) {
      ticking = true;
      timer.schedule(TICK, this::tick);
    }
  }

  private void tick() {
    List<InFlightBatch> givenUp = List.of();
    List<Request> denied = new ArrayList<>();
    List<Attempt> attempts = List.of();
    BrokerException reason;
    synchronized (this) {
      ticking = false;
      long now = timer.nanoTime();
      boolean leaderless = leaders.leaderlessMillis() > context.leaderlessTimeoutMillis();
      reason = leaderless ? leaderless() : timedOut();
      // Time out each request individually, so that a request that waited a long time in its
      // tenant's queue does not fail the rest of its batch.
      Predicate<Request> isOverdue = request -> leaderless || request.deadlineNanos() - now <= 0;
      inFlightBatches.forEach(
          one -> one.batch.selection.requests.stream().filter(isOverdue).forEach(denied::add));
      InFlightBatch oldest = inFlightBatches.peek();
      if (oldest != null
          && (leaderless || now - oldest.startNanos >= config.commitTimeout().toNanos())) {
        givenUp = abandonBatches(reason);
      }
      List<Request> expired = queue.removeWhile(isOverdue);
      fence(expired, reason);
      denied.addAll(expired);
      shedIfStalled(now);
      followNewLeader();
      attempts = sendReady();
      tickLater();
    }
    givenUp.forEach(inFlight -> inFlight.batch.reply(null, reason));
    denied.forEach(request -> request.outcome().completeExceptionally(reason));
    attempts.forEach(this::follow);
  }

  /**
   * Rejects the newest requests above this shard's share of the node's pending bytes, if the shard
   * is stalled. They would otherwise keep their clients' messages from reaching the other shards. A
   * client may hold half of the pending bytes, and a decoded request is up to twice its estimate.
   */
  private void shedIfStalled(long now) {
    int shards = splits.range().modulus();
    InFlightBatch oldest = inFlightBatches.peek();
    long shareBytes = config.maxPendingBytes() / 4 / shards;
    if (shards == 1
        || oldest == null
        || now - oldest.startNanos < STALL_NANOS
        || queue.bytes() <= shareBytes) {
      return;
    }
    // The outcome is unknown, because another part of the same publish may be in flight.
    BrokerException cause =
        new BrokerException(
            Reason.OVERLOADED,
            "shard %s is stalled, and holds its share of %s bytes on this node (groupCommit.maxPendingBytes); retry with the same idempotency key"
                .formatted(shard, shareBytes));
    for (Request request : queue.removeNewest(shareBytes)) {
      if (request.fence() != null) {
        request.fence().fence(request.messages(), cause);
      }
      timer.execute(() -> request.outcome().completeExceptionally(cause));
    }
  }

  /** Stops waiting for a deposed leader, which may never respond. */
  private void followNewLeader() {
    String leader = inFlightBatches.isEmpty() ? null : leaders.leaderHint();
    for (InFlightBatch inFlight : inFlightBatches) {
      if (inFlight.inProgress && leader != null && !leader.equals(inFlight.sentTo)) {
        inFlight.inProgress = false;
        retryLater();
      }
    }
  }

  private BrokerException timedOut() {
    return new BrokerException(
        Reason.TIMED_OUT,
        String.format(
            "not acknowledged by a majority of shard %s within %s ms; it may still succeed: retry"
                + " with the same idempotency key",
            shard, config.commitTimeout().toMillis()));
  }

  private List<InFlightBatch> abandonBatches(BrokerException cause) {
    List<InFlightBatch> givenUp = List.copyOf(inFlightBatches);
    inFlightBatches.clear();
    fence(givenUp.stream().flatMap(one -> one.batch.selection.requests.stream()).toList(), cause);
    startSession();
    return givenUp;
  }

  private void startSession() {
    origin = timer.random().nextLong() | 1; // never NO_ORIGIN, which is 0
    nextSequence = 1;
  }

  /** Stops accepting requests. The future completes when all pending requests have completed. */
  CompletableFuture<Void> close() {
    List<CompletableFuture<Outcome>> left = new ArrayList<>();
    synchronized (this) {
      closed = true;
      queue.forEach(request -> left.add(request.outcome()));
      inFlightBatches.forEach(
          inFlight -> inFlight.batch.selection.requests.forEach(r -> left.add(r.outcome())));
    }
    return CompletableFuture.allOf(left.toArray(CompletableFuture[]::new))
        .handle((done, failure) -> null);
  }

  /** The requests that are sent together in one submission. */
  private record Batch(Submission submission, RequestQueue.Selection selection) {
    void reply(@Nullable Outcome outcome, @Nullable BrokerException failure) {
      int from = 0;
      for (Request request : selection.requests) {
        if (outcome == null) {
          request.outcome().completeExceptionally(failure);
        } else {
          int count = request.size();
          request.outcome().complete(outcome.slice(from, count));
          from += count;
        }
      }
    }
  }

  /** An in-flight batch. Mutable fields are guarded by the group commit lock. */
  private static final class InFlightBatch {
    final Batch batch;
    boolean inProgress;
    boolean oldestAtAttempt;
    int attempts;
    // The number of attempts that were rejected, and therefore had no effect.
    int rejections;

    @Nullable String sentTo;
    @Nullable Outcome outcome;
    final long startNanos;

    InFlightBatch(Batch batch, long startNanos) {
      this.batch = batch;
      this.startNanos = startNanos;
    }
  }

  private record Attempt(InFlightBatch inFlight, int number, CompletableFuture<Outcome> outcome) {}
}

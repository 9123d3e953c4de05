package org.raftbroker.engine.subscription;

import java.util.Collection;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.StoreException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A subject with subscriptions on this node: its tail and the source that fills it, its last known
 * head, and the subscriptions by event loop. Thread-safe, unless stated otherwise.
 */
final class SubscribedSubject implements Feeds.Receiver {
  private static final Logger log = LoggerFactory.getLogger(SubscribedSubject.class);

  final Subject subject;
  final SubjectTail tail;
  private final Shards shards;
  private final SubscribedSubjects all;
  private final Feeds feeds;
  private final AtomicLong head = new AtomicLong();
  // One element per event loop. Changed only under its own lock.
  private final List<LoopSubscriptions> loops = new CopyOnWriteArrayList<>();

  // The number of subscriptions, including those that are not established yet. Confined to
  // SubscribedSubjects, one thread at a time.
  int members;

  // Whether messages were appended since the last wakeup. Confined to the shard's apply thread or,
  // during a split, to the apply threads of the parent and child shards.
  private volatile boolean touched;

  // The feed from a remote replica, or null if messages come from the local replica. Guarded by
  // this.
  private Feeds.@Nullable Feed feed;
  private int feedShard;
  private boolean closed;

  SubscribedSubject(
      Subject subject, Shards shards, SubjectTail tail, SubscribedSubjects all, Feeds feeds) {
    this.subject = subject;
    this.shards = shards;
    this.tail = tail;
    this.all = all;
    this.feeds = feeds;
  }

  /** Returns the subject's shard, which a split can change. */
  Shard shard() {
    return shards.of(subject);
  }

  /**
   * Returns the highest known ID, which is at least the ID of every message cached or read so far.
   * Every message up to this ID is in the tail cache or in the store.
   */
  long head() {
    return head.get();
  }

  Collection<LoopSubscriptions> loops() {
    return loops;
  }

  boolean wantsProgress() {
    return subscriptions().anyMatch(Subscription::wantsProgress);
  }

  /** Returns whether other nodes follow the subject through this node. */
  boolean isFollowed() {
    return subscriptions().anyMatch(Subscription::isPeerSubscription);
  }

  Stream<Subscription> subscriptions() {
    return loops.stream().flatMap(loop -> loop.all().stream());
  }

  /**
   * Adds new messages without waking the subscriptions. Returns whether this is the first call
   * since the last {@link #wake()}. Must be called on the shard's apply thread.
   */
  boolean append(List<StoredMessage> messages) {
    tail.append(messages);
    // Raise the head after updating the tail, so that every thread that sees this head finds the
    // messages there.
    raiseHead(messages.getLast().id());
    boolean first = !touched;
    touched = true;
    return first;
  }

  /**
   * Makes every subscription check for new messages. Must be called on the shard's apply thread.
   */
  void wake() {
    touched = false;
    wakeAll();
  }

  private void wakeAll() {
    loops.forEach(LoopSubscriptions::wake);
  }

  /**
   * Follows the subject on another node while this node has no serving replica. The feed starts
   * after the head, because older messages are in the tail or can be read on demand. Never blocks.
   */
  void followRemoteReplica() {
    synchronized (this) {
      Shard shard = shard();
      boolean isFollowing = feed != null && feedShard == shard.number();
      if (closed
          || isFollowing
          || shard.status().servesLocally()
          || !shard.status().servesRemotely()) {
        return;
      }
      if (feed != null) {
        feed.stop();
      }
      feedShard = shard.number();
      feed = feeds.follow(shard.number(), subject, head() + 1, this);
    }
  }

  /**
   * Selects the source of messages: this node's replica while it is serving, otherwise another
   * node. Locally applied messages always reach the tail, so both sources may deliver the same
   * messages for a moment; the tail ignores duplicates. May read from disk.
   */
  void feed() {
    if (!shard().status().servesLocally()) {
      followRemoteReplica();
      return;
    }
    Feeds.Feed before;
    synchronized (this) {
      before = feed;
      feed = null;
    }
    if (before != null) {
      // Reread the local head, because the remote feed may not have delivered everything that the
      // local replica applied before it started serving.
      try {
        readHead();
      } finally {
        before.stop();
      }
      wakeAll();
    }
  }

  @Override
  public void onMessages(List<StoredMessage> messages) {
    tail.append(messages);
    // Raise the head after updating the tail, so that every thread that sees this head finds the
    // messages there.
    raiseHead(messages.getLast().id());
    wakeAll();
  }

  @Override
  public void onHead(long id) {
    if (id > head()) {
      raiseHead(id);
      wakeAll();
    }
  }

  /** Stops the source after the last subscription has ended. */
  void close() {
    Feeds.Feed before;
    synchronized (this) {
      closed = true;
      before = feed;
      feed = null;
    }
    if (before != null) {
      before.stop();
    }
    tail.close();
  }

  /** Reads the head of this node's replica. May read from disk. */
  void readHead() {
    raiseHead(shard().reads().localHead(subject));
  }

  /**
   * Reads messages for a subscription. May read from disk before it returns.
   *
   * @return a future that fails with a {@link BrokerException} if the messages are archived and the
   *     archive does not respond, or if no replica has reached this subject's head. The latter
   *     happens while the shard is rebuilt after losing its store, when waiting would mean retrying
   *     the read indefinitely
   */
  CompletableFuture<MessageRange> read(long fromId, int maxBytes) {
    long known = head();
    return shard()
        .reads()
        .read(subject, fromId, maxBytes, known)
        .thenApply(run -> {
          if (run.isShortOf(known)) {
            throw stopped("is rebuilding");
          }
          raiseHead(run.knownHead());
          return run;
        });
  }

  /**
   * Resolves a start position to the subscription's first message ID.
   *
   * @param needsHead whether the result must include the current head, which requires a quorum
   */
  CompletableFuture<ResolvedStart> resolve(Start start, boolean needsHead) {
    // An up-to-date replica is required to start at the next new message or at a timestamp.
    boolean upToDate = needsHead || start instanceof Start.New || start instanceof Start.FromTime;
    return shard()
        .reads()
        .bounds(subject, upToDate)
        .thenCompose(bounds ->
            firstId(start, bounds)
                .thenApply(id ->
                    new ResolvedStart(id, upToDate ? bounds : null, rollback(start, bounds))));
  }

  /** Returns the bounds after a read barrier. Their head is never inside an append. */
  CompletableFuture<SubjectBounds> currentBounds() {
    return shard()
        .reads()
        .bounds(subject, true)
        .thenApply(bounds -> {
          raiseHead(bounds.head());
          return bounds;
        });
  }

  /**
   * A subscription's first ID, and the rollback notice that precedes its messages, if any.
   *
   * @param currentBounds see {@link #currentBounds}; null if the start did not need a read barrier
   */
  record ResolvedStart(
      long firstId, @Nullable SubjectBounds currentBounds, @Nullable RollbackNotice rollback) {}

  record RollbackNotice(long headId, long pointMillis) {}

  private static @Nullable RollbackNotice rollback(Start start, SubjectBounds bounds) {
    if (!(start instanceof Start.FromId from)) {
      return null;
    }
    OptionalLong point = bounds.rollbackOf(from.id() - 1, from.lastReceivedMillis());
    return point.isEmpty()
        ? null
        : new RollbackNotice(Math.min(from.id() - 1, bounds.head()), point.getAsLong());
  }

  private CompletableFuture<Long> firstId(Start start, SubjectBounds bounds) {
    raiseHead(bounds.head());
    return switch (start) {
      case Start.FromTime from -> shard().reads().firstIdAtOrAfter(subject, from.millis());
      case Start.New _ -> CompletableFuture.completedFuture(bounds.head() + 1);
      // Never start before the first ID, even if the tail still has messages that were purged.
      case Start.FromId from ->
          CompletableFuture.completedFuture(Math.max(from.id(), bounds.firstId()));
      case Start.Earliest _, Start.FromPosition _ ->
          CompletableFuture.completedFuture(bounds.firstId());
    };
  }

  /** Adds a subscription whose transport uses {@code executor}. */
  void add(Subscription subscription, Executor executor) {
    synchronized (loops) {
      LoopSubscriptions loop = loopOf(executor);
      if (loop == null) {
        loop = new LoopSubscriptions(executor);
        loops.add(loop);
      }
      loop.add(subscription);
    }
  }

  private @Nullable LoopSubscriptions loopOf(Executor executor) {
    return loops.stream().filter(one -> one.loop.equals(executor)).findAny().orElse(null);
  }

  /** Reverts {@link #add} and the preceding {@link SubscribedSubjects#join}. */
  void remove(Subscription subscription, Executor executor) {
    synchronized (loops) {
      LoopSubscriptions loop = loopOf(executor);
      if (loop != null && loop.remove(subscription)) {
        loops.remove(loop);
      }
    }
    all.leave(this);
  }

  void endAll(BrokerException reason) {
    end(reason, subscription -> true);
  }

  /** Ends the subscriptions of other nodes, because this node has no serving replica any more. */
  void endFollowed(BrokerException reason) {
    end(reason, Subscription::isPeerSubscription);
  }

  private void end(BrokerException reason, Predicate<Subscription> which) {
    loops.forEach(loop -> loop.end(reason, which));
  }

  /** Returns the error for a client whose subscription cannot continue, and logs the cause. */
  BrokerException rejection(Throwable failure) {
    Throwable cause = Failures.unwrap(failure);
    if (cause instanceof BrokerException rejection) {
      return rejection;
    }
    if (cause instanceof RejectedExecutionException) {
      return new BrokerException(
          Reason.SHUTTING_DOWN,
          "this node is stopping; subscribe to \"" + subject + "\" on another node");
    }
    if (cause instanceof StoreException) {
      log.atWarn()
          .addKeyValue("shard", shard().number())
          .addKeyValue("subject", subject)
          .addKeyValue("cause", cause.getMessage())
          .log("subscription ended because the store cannot be read");
    } else {
      // This failure is a broker bug. End the stream, because continuing could skip messages.
      log.atError()
          .setCause(cause)
          .addKeyValue("shard", shard().number())
          .addKeyValue("subject", subject)
          .log("subscription failed unexpectedly");
    }
    return stopped("cannot read");
  }

  private BrokerException stopped(String what) {
    return new BrokerException(
        Reason.REPLICA_UNAVAILABLE,
        String.format(
            "this node %s shard %s, which contains subject \"%s\"; see this node's log for the"
                + " cause. Resume on another node after the last ID received",
            what, shard().number(), subject));
  }

  private void raiseHead(long id) {
    if (id > head.get()) {
      head.accumulateAndGet(id, Math::max);
    }
  }
}
